---
- name: Report readers that get no reads
  ansible.builtin.debug:
    msg: >-
      ReadsStayOnThePrimary: pgpool sends every statement to the primary, which keeps transactions atomic. HINT: list the roles that only
      read in pgpool_split_roles (docs/how-to/pooling.md), or set pgpool_readers: [] to end this message.
  when: pgpool_readers | length > pgpool__used_readers | length
