---
- name: Apply the TCP retransmission limit
  ansible.builtin.command:
    argv: [/usr/lib/systemd/systemd-sysctl, /etc/sysctl.d/70-primacy-client.conf]
  changed_when: true
