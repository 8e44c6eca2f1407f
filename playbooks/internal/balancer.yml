---
# Registers the nodes with the readers' load balancer and verifies a read through it, or deletes it. provision.yml creates it.
- name: Register the nodes with the readers' load balancer, or delete it
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Register the nodes, or delete the load balancer
      ansible.builtin.include_role:
        name: provision
        tasks_from: balancer
      when: primacy_has_reader_balancer or primacy_reader_balancer_file is file
      vars:
        provision__balancer: >-
          {{ ['register'] + primacy_members | map(attribute='instance_id') | list if primacy_has_reader_balancer else ['delete'] }}

    - name: Store its deletion
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_secrets | default('') == 'secrets-manager' and provision__balanced is defined

- name: Verify that a client can read through the load balancer
  hosts: ~^app$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    # A new balancer's name can take minutes to resolve.
    - name: Read through the load balancer
      ansible.builtin.command: psql service=balancer -XAtc "select 1"
      register: balancer_read
      changed_when: false
      until: balancer_read.rc == 0
      retries: 60
      delay: 5
      when:
        - primacy_has_reader_balancer and not ansible_check_mode
        - primacy_app_user not in primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name')

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Verify that from a node, in a cluster without an application host
  hosts: "{{ 'prove_primary' if 'prove_primary' in groups else '!all' }}"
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
          {{ {'host': primacy_reader_balancer_names[0], 'port': postgresql_port | default(5432),
          'in_recovery': ['t', 'f'], 'wait_s': 300} }}
      when:
        - primacy_has_reader_balancer and not ansible_check_mode and not primacy_app_host | bool
        - groups['prove_standby'] is defined # a target cannot reach itself through the load balancer
        - primacy_app_user not in primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name')

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
