---
# Also for the role upgrade, with the new version.
- name: Build the library that keeps commits waiting for their standby
  primacy.primacy.host_program:
    name: install_library
    arguments:
      version: "{{ postgresql_version }}"
      source: "{{ lookup('ansible.builtin.file', 'primacy_commit.c', rstrip=false) }}"
      dry: "{{ ansible_check_mode }}"
  check_mode: false
