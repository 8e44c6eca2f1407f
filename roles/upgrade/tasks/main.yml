---
# Runs the step that look.yml has chosen.
- name: Stage the files, and try the upgrade
  ansible.builtin.include_tasks: "{{ upgrade__tasks }}"
  loop: [stage.yml, check.yml]
  loop_control:
    loop_var: upgrade__tasks
  when: upgrade__plan.step == 'upgrade' and not ansible_check_mode

- name: Upgrade
  ansible.builtin.include_tasks: upgrade.yml
  when: upgrade__plan.finishes and upgrade__plan.step == 'upgrade'

- name: Let the standby that was held back join
  ansible.builtin.include_tasks: join.yml
  when: upgrade__plan.finishes and upgrade__plan.step == 'join' and inventory_hostname == upgrade__plan.held

- name: Go back to the standby that was held back
  ansible.builtin.include_tasks: go_back.yml
  when: upgrade__plan.finishes and upgrade__plan.step == 'go_back'

- name: Prepare the standby cluster for a new copy
  ansible.builtin.include_tasks: copy.yml
  when: upgrade__plan.step == 'copy' and not upgrade__request.check_only

- name: Wait for the nodes, and verify them
  ansible.builtin.include_tasks: finish.yml
  when: upgrade__plan.finishes and inventory_hostname in upgrade__serving
