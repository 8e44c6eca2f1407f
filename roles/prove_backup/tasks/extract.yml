---
# Runs on the temporary instance of `primacy extract`, which starts the restore itself, so that it can show the progress.
- name: Use the major version of the backups, which may be another generation's
  ansible.builtin.set_fact:
    postgresql_version: "{{ prove_backup__extract.version | int }}" # noqa: var-naming[no-role-prefix]
  when: prove_backup__extract.version | default('') != ''

- name: Set up the temporary instance
  ansible.builtin.import_tasks: install.yml

- name: Install pgBackRest and configure the repository
  ansible.builtin.include_role:
    name: backup
    tasks_from: reader
  vars:
    backup__stanza: "{{ prove_backup__extract.stanza }}"
    backup__bucket: "{{ hostvars['localhost'].restore__preview.result.answer.bucket }}"
    backup__region: "{{ hostvars['localhost'].restore__preview.result.answer.region }}"
    backup__kms_key: ""
    backup_reader_config: "{{ postgresql_data_mount }}/pgbackrest.conf"

- name: Install the agent's release, which contains the restore program
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: "{{ prove_backup__step }}"
  loop: [build, install]
  loop_control: {loop_var: prove_backup__step}

- name: Describe the instance for the command
  ansible.builtin.copy:
    content: >-
      {{ {'directory': postgresql_data_mount, 'bin_dir': postgresql_version | primacy.primacy.bin_dir,
      'variables': dict(prove_backup__names | zip(prove_backup__values))} | to_json }}
    dest: "{{ prove_backup__extract.file }}"
    mode: "0600"
  delegate_to: localhost
  become: false
  vars:
    prove_backup__names: "{{ prove_backup__extract.variables | select('in', hostvars['proof']) | list }}"
    prove_backup__values: "{{ prove_backup__names | map('extract', hostvars['proof']) | list }}"
