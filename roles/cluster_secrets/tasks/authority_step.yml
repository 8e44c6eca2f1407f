---
# Takes cluster_secrets__authority_step, a step of src/primacy/controller/authority.py.
- name: Take a step in replacing the CA, {{ cluster_secrets__authority_step }}
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.authority
      - "{{ cluster_secrets_dir | expanduser | realpath }}"
      - "{{ cluster_secrets_ca_days | string }}"
      - "{{ cluster_secrets__authority_step }}"
  register: cluster_secrets__authority
  changed_when: (cluster_secrets__authority.stdout | default('{}', true) | from_json).changed | default(false)

- name: Store the authority before it is used
  ansible.builtin.import_tasks: store.yml

- name: Publish ca.crt to the applications
  ansible.builtin.import_tasks: publish.yml
