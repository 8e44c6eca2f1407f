---
# Writes PostgreSQL's files as they will be after a physical migration to preview__file, for `primacy migrate check`. It contacts no host.
- name: Preview the configuration after the migration
  hosts: "{{ preview__node | default([]) }}"
  any_errors_fatal: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Render PostgreSQL's files
      ansible.builtin.import_role: {name: postgresql, tasks_from: preview}
      vars:
        postgresql__preview_file: "{{ preview__file }}"
