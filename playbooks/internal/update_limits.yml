---
# The part of update.yml for max_connections and its kin. Higher values are in effect by now, and lower ones are not yet.
- name: Fit the pools to max_connections
  hosts: ~^(db|pool)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Leave the pools to the next maintenance window
      ansible.builtin.meta: end_play
      when: primacy_window_has_closed

    - name: Resize the pools
      when: >-
        not ansible_check_mode
        and groups['db'] | map('extract', hostvars) | map(attribute='update__found.pools', default=false) | select | list | length > 0
      block:
        - name: Gather facts
          ansible.builtin.setup:
            gather_subset: [min]

        - name: Configure the pooler
          ansible.builtin.include_role:
            name: "{{ primacy_pooler }}"
          when: inventory_hostname in primacy_pool_hosts

        - name: Record that the pools fit
          ansible.builtin.file:
            path: /var/lib/primacy-update/resize-pools
            state: absent

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Lower settings on the primary
  hosts: "{{ 'update_nodes' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Leave the settings to the next maintenance window
      ansible.builtin.meta: end_play
      when: primacy_window_has_closed

    - name: Restart the primary in place if it has a setting to lower
      ansible.builtin.include_role: {name: update, tasks_from: lower}
      when: update__found.lower | length > 0 and not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Lower settings on the standbys
  ansible.builtin.import_playbook: rolling.yml
  vars:
    rolling_hosts: update_lower
    rolling_role: update
    rolling_tasks: host
    update__lower: true
