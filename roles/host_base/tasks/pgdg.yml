---
# Replaces no installed package: the roles only install what is missing, and playbooks/update.yml updates.
- name: Check PostgreSQL's apt repository and its key
  primacy.primacy.pgdg_source:
    url: "{{ primacy_pgdg_url }}"
    key: "{{ primacy_pgdg_key }}"
    fingerprint: "{{ primacy_pgdg_fingerprint }}"
    postgresql_version: "{{ postgresql_version | int }}"
  register: host_base__pgdg_source

- name: Add PostgreSQL's apt repository
  primacy.primacy.file_set:
    entries: "{{ host_base__pgdg_source.entries }}"
