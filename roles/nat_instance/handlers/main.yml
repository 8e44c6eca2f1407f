---
- name: Apply the forwarding settings
  ansible.builtin.command:
    argv: [/usr/lib/systemd/systemd-sysctl, /etc/sysctl.d/61-primacy-nat.conf]
  changed_when: true

- name: Load the NAT rules
  ansible.builtin.command:
    argv: [nft, -f, /etc/primacy/nat.nft]
  changed_when: true
