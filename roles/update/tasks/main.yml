---
# Finds what is due on this host and downloads it. Stops nothing.
- name: Check the hosts to skip
  ansible.builtin.assert:
    that: update__unknown | length == 0
    quiet: true
    fail_msg: >-
      UnknownHost: update_skip_hosts names {{ update__unknown | join(', ') }}, which is no host or group of this cluster. Nothing was
      changed. HINT: the hosts are {{ groups['up'] | sort | join(', ') }}.
  run_once: true
  vars:
    update__unknown: "{{ update__skipped | difference(groups['all'] + groups | list + ['nat', 'pool', 'quorum', 'mon', 'app']) }}"

- name: Plan the update
  when: ([inventory_hostname] + group_names) | intersect(update__skipped) | length == 0
  block:
    # An interrupted run may have left it rebooting.
    - name: Wait for SSH
      ansible.builtin.wait_for_connection:
        timeout: 300
        sleep: 1

    - name: Require the program that updates the extensions
      ansible.builtin.include_role: {name: failover_agent, tasks_from: require_node_program}
      when: "'db' in group_names"

    - name: Choose and download the packages
      ansible.builtin.import_tasks: step.yml
      vars: {update__step: plan}

    - name: Record the plan
      ansible.builtin.set_fact:
        update__found: "{{ update__result }}"
        update__own_slots: "{{ update__result.logical_slots }}"

    - name: Compare postgresql.conf with the inventory
      ansible.builtin.include_role:
        name: postgresql
        tasks_from: compare_settings
      when: update__is_node

    - name: Report what is due
      ansible.builtin.debug:
        msg: "{{ update__lines or 'nothing is due' }}"
      changed_when: ansible_check_mode and update__lines | length > 0
      vars:
        update__lines: "{{ update__found.lines + postgresql__to_write | default([]) | map('regex_replace', '^', 'change the setting ') }}"

    - name: Check that all nodes get the same versions
      ansible.builtin.assert:
        that: update__differing | length == 0
        quiet: true
        fail_msg: >-
          VersionsDiffer: {{ inventory_hostname }} and {{ update__differing | join(', ') }}. Nothing was installed. HINT: compare
          `apt-cache policy` on both. If a mirror was being updated, repeat the command.
      when: update__is_node
      vars:
        update__differing: "{{ update__found | primacy.primacy.differing_packages(groups['db'], hostvars) }}"

    - name: Refuse an outage that was not accepted
      ansible.builtin.include_tasks: consent.yml
      when: update__is_node

    - name: Check that the logical slots will work on a standby that is already updated
      ansible.builtin.include_tasks: slots.yml
      when: update__is_node and not update__found.minor and not update__found.unfinished

    # A node that has become the primary since then waits for its turn.
    - name: Group the hosts
      ansible.builtin.group_by:
        key: "{{ item }}"
      changed_when: false
      loop: >-
        {{ ['update_' ~ ('nodes' if update__is_node else 'others')]
        + (['update_unfinished'] if update__found.unfinished and not update__found.primary else []) }}
