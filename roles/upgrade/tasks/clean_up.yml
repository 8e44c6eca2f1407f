---
- name: Remove the upgrade's files
  ansible.builtin.include_tasks: tidy.yml
  when: upgrade__plan.finishes and inventory_hostname in upgrade__serving

- name: Remove the old version
  ansible.builtin.include_tasks: remove_old.yml
  when: upgrade_remove_old | bool and not upgrade__request.check_only and not upgrade__request.pair_copies # the new copy comes first
