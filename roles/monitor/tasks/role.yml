---
# A new cluster may have no primary yet, so playbooks/prove.yml runs this again.
- name: Create the role primacy_monitor, if this node is the primary
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'role.sh') }}", role.sh, "{{ postgresql_port | string }}"]
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: monitor__role
  changed_when: monitor__role.stdout != ''
  when: not ansible_check_mode
