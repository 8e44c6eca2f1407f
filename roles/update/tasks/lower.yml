---
# A standby starts with at least its primary's values and keeps them when it is promoted, so a switchover lowers nothing.
- name: Find the settings that are still too high
  ansible.builtin.import_tasks: inspect.yml

- name: Restart the primary in place
  ansible.builtin.include_tasks: in_place.yml
  when: update__found.primary and update__found.lower | length > 0

- name: Group the standbys that follow
  ansible.builtin.group_by:
    key: update_lower
  changed_when: false
  when: not update__found.primary and update__found.lower | length > 0
