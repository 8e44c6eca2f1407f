---
- name: Read the active host settings, and what is installed
  ansible.builtin.import_tasks: inspect.yml

- name: Verify the host name, the kernel parameters and that suspend is masked
  ansible.builtin.assert:
    that:
      - host_base__active[0] == inventory_hostname
      - host_base__active[-2] == host_base_sysctls['net.ipv4.tcp_keepalive_time'] | string
      - host_base__active[-1] == 'masked'
    quiet: true
    fail_msg: >-
      HostNotAsAsked: {{ inventory_hostname }} reports {{ host_base__active }}. HINT: expected the host name
      {{ inventory_hostname }}, its address, tcp_keepalive_time {{ host_base_sysctls['net.ipv4.tcp_keepalive_time'] }} and a masked
      suspend.target.
  vars:
    host_base__active: "{{ host_base__live.stdout_lines | reject('match', 'found ') | list }}"
