---
- name: Read the active host settings
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - >-
        hostname; getent ahostsv4 "$(hostname)" | head -n 1;
        cat /proc/sys/net/ipv4/tcp_keepalive_time; systemctl is-enabled suspend.target
  register: host_base__live
  changed_when: false
  failed_when: false

- name: Verify the host name, the kernel parameters and that suspend is masked
  ansible.builtin.assert:
    that:
      - host_base__live.stdout_lines[0] == host_base_hostname
      - host_base__live.stdout_lines[-2] == host_base_sysctls['net.ipv4.tcp_keepalive_time'] | string
      - host_base__live.stdout_lines[-1] == 'masked'
    quiet: true
    fail_msg: >-
      HostNotAsAsked: {{ inventory_hostname }} reports {{ host_base__live.stdout_lines }}. HINT: expected the host name
      {{ host_base_hostname }}, its address, tcp_keepalive_time {{ host_base_sysctls['net.ipv4.tcp_keepalive_time'] }} and a masked
      suspend.target.
