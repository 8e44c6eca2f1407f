---
- name: Write the kernel parameters, the NAT rules and their unit, and start it
  primacy.primacy.file_set:
    entries:
      - path: /etc/sysctl.d/61-primacy-nat.conf
        content: "{{ lookup('primacy.primacy.template', 'sysctl.conf.j2') }}"
      - {path: /etc/primacy, state: directory}
      - path: /etc/primacy/nat.nft
        content: "{{ lookup('primacy.primacy.template', 'nat.nft.j2') }}"
        validate: /usr/sbin/nft -c -f %s
      - path: /etc/systemd/system/primacy-nat.service
        content: "{{ lookup('ansible.builtin.file', 'primacy-nat.service', rstrip=false) }}"
    units: [{name: primacy-nat.service}]
  notify: [Apply the forwarding settings, Load the NAT rules]
