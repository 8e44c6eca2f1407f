---
# Outside its window, `primacy maintain` runs site.yml only with what a complete run has applied, and never with an inventory that a later
# run has superseded. A playbook that applies only a part of the inventory sets primacy__is_partial.
- name: Record the inventory and the release as applied
  primacy.primacy.controller:
    program: applied
    request:
      region: "{{ primacy_region }}"
      table: "{{ primacy_store_table }}"
      cluster: "{{ primacy_cluster | string }}"
      sources: "{{ ansible_inventory_sources }}"
      is_needed: "{{ primacy_auto_replace | bool }}"
      is_complete: >-
        {{ primacy__is_partial is not defined and ansible_limit | default('all', true) == 'all'
        and 'all' in ansible_run_tags and ansible_skip_tags | length == 0 }}
      dry: "{{ ansible_check_mode }}"
  run_once: true
  when: not ansible_check_mode
