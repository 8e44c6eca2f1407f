---
- name: Test the new settings on a temporary server
  primacy.primacy.host_program:
    name: try_server
    arguments:
      bin_dir: "{{ postgresql__bin_dir }}"
      config_dir: "{{ postgresql__config_dir }}"
      files: "{{ postgresql__bind_files | combine(postgresql__rendered) }}"
      writable_paths: "{{ postgresql_writable_paths or [] }}"
      dry: false # check mode tests the settings too; only the repetition of a recorded call does not
  register: postgresql__tried
  failed_when: false
  check_mode: false
  no_log: "{{ postgresql__bind_files | length > 0 }}"
  when: not (ansible_check_mode and postgresql__installed | default({}) is changed) # a library may be in such a package

# A failure ends the play for all nodes, before any of them has the new settings.
- name: Check that PostgreSQL starts with the new settings, and that the instance can afford shared_buffers
  ansible.builtin.assert:
    that: postgresql__starts and postgresql__buffers_problem == ''
    quiet: true
    fail_msg: "{{ postgresql__buffers_problem if postgresql__starts else postgresql__refusal }}"
  vars:
    postgresql__starts: "{{ postgresql__tried is skipped or postgresql__tried.result | default(none) == [] }}"
    postgresql__refusal: >-
      SettingsRefused: PostgreSQL {{ postgresql_version }} on {{ inventory_hostname }} does not start with the inventory's settings:
      {{ postgresql__tried.result | join('; ') if postgresql__tried.result is defined else postgresql__tried.msg }}. Nothing was
      written. HINT: correct postgresql_settings or postgresql_hba_entries. If an extension's library is missing, add its package to
      postgresql_extension_packages, and run `primacy apply`.
    postgresql__buffers_problem: >-
      {{ postgresql__rendered['postgresql.conf'] | primacy.primacy.conf_problem(ec2_instance_type | default(''), primacy_instance_size)
      if postgresql__is_sized else '' }}
