---
# A new cluster may have no primary yet, so playbooks/prove.yml runs this again.
- name: Create the role primacy_monitor, if this node is the primary
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'role.sh') }}", role.sh, "{{ postgresql_port | string }}"]
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}", CHECK_MODE: "{{ ansible_check_mode }}"}
  register: monitor__role
  changed_when: monitor__role.stdout != ''
  check_mode: false
