---
# Keys that are no longer declared are removed. roles/primacy/vars/main.yml reads what was found.
- name: Authorize the declared SSH keys, verify the host settings, and read what is installed
  primacy.primacy.host_program:
    name: settle_host
    arguments:
      name: "{{ inventory_hostname }}"
      keepalive_s: "{{ host_base_sysctls['net.ipv4.tcp_keepalive_time'] }}"
      keys_file: "~{{ ansible_user | default(ansible_facts.env.SUDO_USER | default('root'), true) }}/.ssh/authorized_keys"
      keys: "{{ primacy_ssh_public_keys | primacy.primacy.ssh_public_keys }}"
      dry: "{{ ansible_check_mode }}"
  register: host_base__live
  check_mode: false
