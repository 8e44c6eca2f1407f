---
- name: Write the kernel parameters, the NAT rules and their unit
  file_set:
    entries:
      - path: /etc/sysctl.d/61-primacy-nat.conf
        content: "{{ lookup('ansible.builtin.template', 'sysctl.conf.j2') }}"
      - {path: /etc/primacy, state: directory}
      - path: /etc/primacy/nat.nft
        content: "{{ lookup('ansible.builtin.template', 'nat.nft.j2') }}"
        validate: /usr/sbin/nft -c -f %s
      - path: /etc/systemd/system/primacy-nat.service
        content: "{{ lookup('ansible.builtin.file', 'primacy-nat.service', rstrip=false) }}"
  register: nat_instance__files
  notify: [Apply the forwarding settings, Load the NAT rules]

- name: Load the NAT rules now and at every boot
  ansible.builtin.systemd_service:
    name: primacy-nat.service
    enabled: true
    state: started
    daemon_reload: "{{ nat_instance__files is changed }}"
  when: not (ansible_check_mode and nat_instance__files is changed)
