---
- name: Stage the files
  ansible.builtin.import_tasks: stage.yml

- name: Permit the agent to switch and clone
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: permit}
  changed_when: true
