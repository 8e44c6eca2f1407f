---
# Installs:
#   /etc/sysctl.d/61-primacy-nat.conf
#   /etc/primacy/nat.nft, loaded by primacy-nat.service before the network comes up
- name: Install nftables
  ansible.builtin.apt:
    name: nftables
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  when: "'nftables' not in primacy__found_packages"

- name: Configure forwarding and masquerading
  ansible.builtin.import_tasks: forward.yml

- name: Run the pending handlers
  ansible.builtin.meta: flush_handlers

- name: Verify the NAT configuration
  ansible.builtin.import_tasks: verify.yml
  when: not ansible_check_mode
