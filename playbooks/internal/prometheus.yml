---
# Sets up or stops the exporters, Prometheus and Alertmanager. Playbooks import it last, and pass over a mon1 that is stopped or does
# not answer, so that monitoring never delays work on the database.
- name: Write the files for a Prometheus of your own
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Write the targets, the rules and the dashboards
      ansible.builtin.include_role:
        name: prometheus
        tasks_from: export
      when: primacy_has_exporters

    - name: Store these files
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_has_secrets_manager

- name: Tell the monitors not to expect Prometheus, before it stops
  hosts: "{{ 'db:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Delete the address of Prometheus
      ansible.builtin.file:
        path: &address_file /etc/primacy-prometheus-address
        state: absent
      when: not primacy_has_prometheus and (primacy_secrets_dir ~ '/prometheus') is directory

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

# Prometheus stops before the exporters do, or it would report them.
- name: Prepare the Prometheus host, or stop Prometheus
  hosts: "{{ 'mon:&up' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Pass over a host that does not answer
      vars:
        prometheus_is_new: >-
          {{ 'provision_before' in hostvars['localhost']
          and primacy_instance.id not in hostvars['localhost'].provision_before.instances | map(attribute='instance_id') }}
      block:
        - name: Wait for SSH
          ansible.builtin.wait_for_connection:
            timeout: "{{ 300 if prometheus_is_new else 30 }}"
            sleep: 1

        - name: Record that the host answers
          ansible.builtin.group_by:
            key: prometheus_answers
          changed_when: false
      rescue:
        - name: Report that the host does not answer
          ansible.builtin.debug:
            msg: >-
              {{ inventory_hostname }} does not answer SSH, so Prometheus was not configured. The database is not affected. HINT: reboot
              the instance {{ primacy_instance.id }} and run `primacy apply`, or run `primacy replace {{ inventory_hostname }}`.
          failed_when: prometheus_is_new

    - name: Configure the operating system
      ansible.builtin.include_role:
        name: host_base
      when: primacy_has_prometheus and 'prometheus_answers' in group_names

    - name: Stop Prometheus, which is no longer in the inventory
      ansible.builtin.include_role:
        name: prometheus
        tasks_from: retire
      when: not primacy_has_prometheus and 'prometheus_answers' in group_names

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Set up or stop the exporters
  hosts: "{{ '~^(db|pool|app|quorum|nat|prometheus_answers)$:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up or stop the exporters
      ansible.builtin.include_role:
        name: exporters
        tasks_from: "{{ 'main' if primacy_has_exporters and inventory_hostname in primacy_exporter_hosts else 'retire' }}"
      when: primacy_has_exporters or (primacy_secrets_dir ~ '/prometheus') is directory

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Set up Prometheus and Alertmanager
  hosts: "{{ 'prometheus_answers' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up Prometheus and Alertmanager
      ansible.builtin.include_role:
        name: prometheus
      when: primacy_has_prometheus

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

# Only now, so that no alert is raised while it is being installed. It does not scrape the nodes of another generation.
- name: Tell the monitors to expect Prometheus
  hosts: "{{ ('~^db(_next|_previous)?$:&up' if 'prometheus_answers' in groups else '!all') | primacy.primacy.if_due }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Write the address of Prometheus
      ansible.builtin.copy:
        content: "{{ hostvars[groups['prometheus_answers'][0]].primacy_private_ip if 'db' in group_names else '' }}\n"
        dest: *address_file
        mode: "0644"
      when: primacy_has_prometheus and inventory_hostname not in primacy_replica_hosts

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Report what is left of Prometheus
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  gather_facts: false
  tasks:
    - name: Report an instance that is no longer needed
      ansible.builtin.debug:
        msg: >-
          {{ item }} is no longer used. It keeps Prometheus's samples, and is still billed. HINT: to delete both, run `aws ec2
          terminate-instances --region {{ primacy_region }} --instance-ids {{ hostvars[item].primacy_instance.id }}`.
      loop: "{{ [] if primacy_has_prometheus else groups['mon'] | default([]) }}"

    # Until every host has stopped its exporters, the next run must try again.
    - name: Delete the files for a Prometheus of your own
      ansible.builtin.file:
        path: "{{ primacy_secrets_dir }}/prometheus"
        state: absent
      diff: false
      when:
        - not primacy_has_exporters
        - >-
          groups['all'] | difference(['localhost'] + groups['db_retired'] | default([])) | reject('match', '(spare|replaced)-')
          | map('extract', hostvars)
          | rejectattr('exporters__retired.rc', 'defined') | length == 0

    - name: Store their deletion
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_has_secrets_manager
