---
- name: Apply the changed host settings
  ansible.builtin.command:
    argv: "{{ ['sh', '-c', lookup('ansible.builtin.file', 'apply.sh'), 'apply.sh', inventory_hostname] + host_base_masked_units }}"
    stdin: "{{ host_base__written.changed_paths | join('\n') }}"
  changed_when: true
