---
# For internal/move_preview.yml. Changes nothing on the node.
- name: Write the rendered files on the controller
  ansible.builtin.copy:
    content: "{{ postgresql__preview | to_json }}"
    dest: "{{ postgresql__preview_file }}"
    mode: "0600"
  delegate_to: localhost
  become: false
  check_mode: false
  diff: false
  vars:
    postgresql__preview:
      conf: "{{ postgresql__files['postgresql.conf'] }}"
      conf_alone: "{{ lookup('primacy.primacy.template', 'postgresql.conf.j2', template_vars={'postgresql__adopted': ''}) }}"
      hba: "{{ postgresql__files['pg_hba.conf'] }}"
      declared: >-
        {{ postgresql__declared + postgresql_settings | default({}, true) | dict2items | rejectattr('value', 'none') | map(attribute='key')
        | map('lower') | list }}
      extensions: "{{ postgresql_extensions | default([], true) }}"
      packages: "{{ primacy_extension_packages + postgresql_extension_packages | default([], true) }}"
      is_sized: "{{ postgresql__is_sized }}"
      version: "{{ postgresql_version | int }}"
      roles: "{{ primacy_declared_roles | primacy.primacy.roles_declared }}"
      has_hba_entries: "{{ postgresql_hba_entries is truthy }}"
      poolers: "{{ primacy_pooler_addresses }}"
      load: "{{ postgresql__sizing.load }}"
