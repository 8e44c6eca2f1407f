---
# For the role upgrade: every file of this role that depends on PostgreSQL's version.
- name: Stage pgBackRest's settings
  primacy.primacy.file_set:
    root: "{{ upgrade__staged }}"
    entries: [{path: /etc/pgbackrest.conf, content: "{{ lookup('primacy.primacy.template', 'pgbackrest.conf.j2') }}"}]
