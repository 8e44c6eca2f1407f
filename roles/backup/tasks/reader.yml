---
# Configures pgBackRest for a restore only; this takes no backups.
- name: Install pgBackRest
  ansible.builtin.apt:
    name: pgbackrest
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"

- name: Write the repository configuration
  primacy.primacy.file_set:
    entries:
      - path: "{{ backup_reader_config }}"
        content: "{{ lookup('primacy.primacy.template', 'pgbackrest.conf.j2') }}"
        group: postgres
        mode: "0640"
      - {path: /run/pgbackrest, state: directory, owner: postgres, group: postgres, mode: "0750"}
