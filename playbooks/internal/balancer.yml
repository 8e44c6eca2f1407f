---
# Registers the nodes with each load balancer and verifies a connection through it, or deletes it. provision.yml creates them.
- name: Register the nodes with the load balancers, or delete them
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Register the nodes, or delete the load balancer
      ansible.builtin.include_role:
        name: provision
        tasks_from: balancer
      loop: "{{ primacy_balancers | union(primacy_recorded_balancers) | sort }}"
      loop_control: {loop_var: provision__side}
      vars:
        provision__balancer: >-
          {{ ['delete'] if provision__side not in primacy_balancers
          else ['register'] + primacy_members | map(attribute='instance_id') | list if provision__side == 'reader'
          else ['register_standbys' if primacy_is_standby else 'register']
          + primacy_members | rejectattr('replica', 'defined') | map(attribute='instance_id') | list }}

    - name: Store its deletion
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_has_secrets_manager and provision__balanced is defined

- name: Verify that a client can connect through the load balancers
  hosts: "{{ 'app:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    # A new balancer's name can take minutes to resolve.
    - name: Read through the load balancer
      primacy.primacy.host_program:
        name: log_in
        arguments: {connection: service=balancer, timeout_s: 300}
      register: balancer_read
      when:
        - primacy_has_reader_balancer and not ansible_check_mode
        - primacy_app_user not in primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name')

    # The service accepts only a primary.
    - name: Reach the primary through the writer's load balancer
      primacy.primacy.host_program:
        name: log_in
        arguments: {connection: service=writer-balancer, timeout_s: 300}
      register: balancer_write
      when: &writer_can_log_in
        - primacy_has_writer_balancer and not ansible_check_mode and not primacy_is_standby
        - hostvars[groups['prove_primary'][0]].prove_migration.rowcount | default(0) == 0 if 'prove_primary' in groups else true
        - primacy_app_user not in primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name')

    - name: Report a load balancer that clients cannot use
      ansible.builtin.fail:
        msg: >-
          EndpointUnreachable: {{ inventory_hostname }} cannot connect through the load balancer: {{ balancer_problems | join('; ') }}.
          HINT: run `primacy doctor`.
      when: balancer_problems | length > 0
      vars:
        balancer_problems: "{{ [balancer_read, balancer_write] | map(attribute='result.problem', default='') | select | list }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Verify that from a node, in a cluster without an application host
  hosts: "{{ 'prove_primary' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Read through the load balancer
      ansible.builtin.include_role:
        name: app_host
        tasks_from: from_node
      vars:
        app_host__check: >-
          {{ {'host': primacy_reader_balancer_names[0], 'port': postgresql_port,
          'in_recovery': ['t', 'f'], 'wait_s': 300} }}
      when:
        - primacy_has_reader_balancer and not ansible_check_mode and not primacy_app_host | bool
        - groups['prove_standby'] is defined # a target cannot reach itself through the load balancer
        - primacy_app_user not in primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name')

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

# A target cannot reach itself through the load balancer.
- name: Verify the writer's load balancer from a standby, in a cluster without an application host
  hosts: "{{ (groups['prove_standby'] | default(['!all']) | sort)[0] | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Verify it unless an application host has
      when: not primacy_app_host | bool
      block:
        - name: Reach the primary through the writer's load balancer
          ansible.builtin.include_role:
            name: app_host
            tasks_from: from_node
          vars:
            app_host__check: >-
              {{ {'host': primacy_writer_balancer_names[0], 'port': postgresql_port, 'in_recovery': ['f'], 'wait_s': 300} }}
          when: *writer_can_log_in

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

# Not earlier: running applications would read the name of a load balancer that does not serve yet.
- name: Put the writer's load balancer into the applications' secrets
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Record and publish its name
      when: primacy_writer_balancer_names | length > 0 and not ansible_check_mode
      block:
        - name: Record that clients can use the load balancer
          ansible.builtin.copy:
            content: "{{ primacy_writer_balancer_names[0] }}"
            dest: "{{ primacy_writer_balancer_file }}.verified"
            mode: "0600"

        - name: Store that record, and publish the application roles' logins
          ansible.builtin.include_role:
            name: cluster_secrets
            tasks_from: "{{ balancer_step }}"
          loop: [store, publish]
          loop_control: {loop_var: balancer_step}
          vars:
            cluster_secrets__locked_out: >-
              {{ hostvars[groups['prove_primary'][0]].prove_locked_out.result | default([])
              if 'prove_primary' in groups else [] }}
          when: primacy_has_secrets_manager
