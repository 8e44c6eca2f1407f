---
# Also for the role upgrade, with the new version.
- name: Build the library that keeps commits waiting for their standby
  primacy.primacy.host_program:
    name: install_library
    arguments:
      version: "{{ postgresql_version }}"
      source: "{{ lookup('ansible.builtin.file', 'primacy_commit.c', rstrip=false) }}"
      check: "{{ ansible_check_mode }}"
  register: postgresql__library
  check_mode: false

- name: Report the library that a real run would build
  ansible.builtin.debug:
    msg: "library primacy_commit: state: absent or outdated -> built"
  changed_when: true
  when: ansible_check_mode and postgresql__library is changed
