---
- name: Authorize the declared SSH keys, and remove those that are no longer declared
  ansible.builtin.command:
    argv: [python3, -ISc, "{{ lookup('ansible.builtin.file', host_base__key_program) }}", "{{ host_base__keys | to_json }}"]
    expand_argument_vars: false
  register: host_base__authorized
  changed_when: host_base__authorized.stdout != ''
  check_mode: false # the program has its own
  vars:
    host_base__key_program: "{{ role_path }}/../../src/primacy_base/hosts/authorized_keys.py"
    host_base__keys:
      files: ["~{{ ansible_user | default(ansible_facts.env.SUDO_USER | default('root'), true) }}/.ssh/authorized_keys"]
      declared: "{{ primacy_ssh_public_keys | primacy.primacy.ssh_public_keys }}"
      check_mode: "{{ ansible_check_mode }}"
