---
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Restore the data
  ansible.builtin.import_tasks: data.yml

# From here on, the data is adopted like any other (roles/adopt).
- name: Record the restored system identifier
  ansible.builtin.copy:
    content: "{{ restore__result.answer.system_identifier }}"
    dest: "{{ primacy_secrets_dir }}/adopting"
    mode: "0600"
  delegate_to: localhost
  become: false

- name: Store the record
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: primacy_has_secrets_manager

- name: Report the last restored transaction
  ansible.builtin.debug:
    msg: >-
      Restored and verified. Last committed transaction: {{ restore__result.answer.last_commit or 'before the backup' }}.
      {{ 'WARNING: open prepared transactions hold their locks: ' ~ restore__prepared | join(', ') if restore__prepared else '' }}
  vars:
    restore__prepared: "{{ restore__result.answer.prepared }}"
