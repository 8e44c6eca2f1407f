---
# Permanently deletes the cluster from EC2 after asking for confirmation, but keeps the secrets and every data volume that you do not
# name. With backups enabled it first takes a final backup, and deletes nothing if that fails.
#   ansible-playbook primacy.primacy.teardown -i inventory/NAME
#   … -e teardown_confirm=CLUSTER -e '{"teardown_data_volumes": ["vol-…"]}' -e teardown_final_snapshot=false
- name: Check the request's values
  ansible.builtin.import_playbook: internal/check_values.yml
  vars:
    check__prefix: teardown_
    check__names: teardown_|primacy_backup$
    check_takes_lock: true
    check_is_destructive: true
    check_deletes_lock: true

- name: Ask for confirmation and check the request
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [internal/vars/controller.yml]
  module_defaults: &region
    group/aws:
      region: "{{ primacy_region }}"
  vars_prompt:
    - name: teardown_confirm
      prompt: Type the cluster's name to terminate its instances and delete its network
      private: false
  tasks:
    - name: Check that the inventory has no nodes only if the cluster has none
      when: "'db' not in groups"
      block:
        - name: Look up the cluster's nodes
          amazon.aws.ec2_instance_info:
            filters:
              tag:primacy:cluster: "{{ primacy_cluster }}"
              tag:primacy:role: db
              instance-state-name: [pending, running, stopping, stopped]
          register: teardown__unlisted

        - name: Refuse an inventory that lacks them
          ansible.builtin.include_role:
            name: primacy
            tasks_from: require_listed
          vars:
            primacy__nodes: "{{ teardown__unlisted.instances | map(attribute='tags.Name', default='?') }}"

    - name: Check the confirmation and the named volumes
      ansible.builtin.include_role:
        name: teardown
        tasks_from: refuse

    - name: Record the confirmation
      ansible.builtin.set_fact:
        teardown_confirm: "{{ teardown_confirm }}"

- name: Take a final backup
  hosts: "{{ '~^(db|db_next)$:&up' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Refuse a cluster that is attached to its partner
      ansible.builtin.include_role:
        name: partner
        tasks_from: require_detached
      when: primacy_is_paired and not (ansible_check_mode and teardown_ends_pair | default(false) | bool)

    - name: Take the final backup on the primary
      ansible.builtin.include_role:
        name: teardown
        tasks_from: snapshot
      when: teardown_final_snapshot | default(primacy_backup) | bool

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Remove the cluster
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  module_defaults: *region
  pre_tasks:
    - name: Warn that the limit has left out the final backup
      ansible.builtin.debug:
        msg: No final backup was taken, because --limit leaves out every database node. The earlier backups remain.
      when:
        - teardown_final_snapshot | default(primacy_backup) | bool
        - teardown__running | length > 0
        - teardown__running | map('extract', hostvars) | selectattr('teardown_status', 'defined') | length == 0
      vars:
        teardown__running: "{{ groups['db'] | default([]) | intersect(groups['up'] | default([])) }}"
  roles:
    - role: teardown

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
