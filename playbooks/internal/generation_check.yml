---
# Refuses what a second generation cannot be built for. Changes nothing. `primacy migrate` runs it with generation_version.
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml
  vars: {check_operation: blue-green}

- name: Check that the cluster can have a second generation
  hosts: db:&up
  any_errors_fatal: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  vars:
    generation_wal_commands:
      postgresql_archive_command: "{{ postgresql_archive_command | default('', true) }}"
      postgresql_restore_command: "{{ postgresql_restore_command | default('', true) }}"
  tasks:
    - name: Render the WAL commands as the next generation would
      ansible.builtin.set_fact:
        generation_next_wal_commands: "{{ generation_wal_commands }}"
      run_once: true
      vars:
        primacy_generation: "{{ generation_number | int }}"

    - name: Refuse settings that two generations cannot share
      ansible.builtin.assert:
        that: generation_problems | length == 0
        quiet: true
        fail_msg: |-
          {% for problem in generation_problems %}
          GenerationRefused: {{ problem }}
          {% endfor %}
          Nothing was changed.
      run_once: true
      vars:
        generation_problems: "{{ generation_request | primacy.primacy.generation_problems }}"
        generation_request:
          number: "{{ generation_number | int }}"
          version: "{{ generation_version | int }}"
          current_version: "{{ postgresql_version | int }}"
          image: "{{ provision_image_name }}"
          pgdg: "{{ primacy_pgdg | bool }}"
          wal_level: "{{ postgresql_wal_level }}"
          wal_commands: "{{ generation_wal_commands }}"
          next_wal_commands: "{{ generation_next_wal_commands }}"
          working_copy: "{{ primacy_secrets_dir if primacy_has_secrets_manager else '' }}"
          nodes: "{{ groups['db'] }}"
          surplus: "{{ primacy_surplus }}"
          stopped: "{{ primacy_node_hosts | difference(groups['up']) }}"
          discovered: "{{ ec2_tags is defined }}"
          sources: "{{ ansible_inventory_sources }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Require a healthy cluster
  ansible.builtin.import_playbook: require_healthy.yml
