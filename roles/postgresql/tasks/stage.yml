---
# For the role upgrade: every file of this role that depends on the version.
- name: Stage PostgreSQL's unit and settings
  primacy.primacy.file_set:
    root: "{{ upgrade__staged }}"
    entries:
      - path: /etc/systemd/system/primacy-postgresql.service
        content: "{{ lookup('primacy.primacy.template', 'primacy-postgresql.service.j2') }}"
      - {path: "{{ postgresql__config_dir }}/postgresql.conf", content: "{{ postgresql__files['postgresql.conf'] }}"}
      - {path: "{{ postgresql__config_dir }}/pg_hba.conf", content: "{{ postgresql__files['pg_hba.conf'] }}"}

- name: Create the parent of the new data directory
  primacy.primacy.file_set:
    entries:
      - {path: "{{ postgresql_data_dir | dirname }}", state: directory, owner: postgres, group: postgres, mode: "0700"}

- name: Write the LDAP bind passwords that the staged pg_hba.conf includes
  ansible.builtin.import_tasks: bind_passwords.yml
