---
# Nothing else syncs this host's disk, and an early power loss can leave the nft binary empty.
- name: Flush the file systems to disk, and read the active NAT rules
  ansible.builtin.command:
    argv: [sh, -c, "sync && cat /proc/sys/net/ipv4/ip_forward; nft list chain inet primacy_nat out"]
  register: nat_instance__live
  changed_when: false
  failed_when: false

- name: Verify that the host forwards and masquerades
  ansible.builtin.assert:
    that:
      - nat_instance__live.stdout_lines | first | default('') == '1'
      - "'masquerade' in nat_instance__live.stdout"
    quiet: true
    fail_msg: >-
      NatNotLive: {{ inventory_hostname }} has ip_forward '{{ nat_instance__live.stdout_lines | first | default('') }}' (expected 1) and
      the rules '{{ nat_instance__live.stdout }}' {{ nat_instance__live.stderr }}. HINT: check `systemctl status primacy-nat` on that
      host.
