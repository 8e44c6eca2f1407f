---
# Under another name, because a later play of the same run may render them differently.
- name: Render postgresql.conf, pg_hba.conf and pg_ident.conf
  ansible.builtin.set_fact:
    postgresql__rendered: "{{ postgresql__files }}"
  no_log: true
