---
# Gives every host new keys, made on the host, and new certificates, without a failover. With `-e rotate_authority=true` it also replaces
# the certificate authority. If it is interrupted, run it again (docs/how-to/rotation.md).
#   ansible-playbook primacy.primacy.rotate_certificates -i inventory/NAME
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars:
    check__prefix: rotate_
    check_operation: "{{ 'rotate-authority' if rotate_authority | default(false) | bool else 'rotate-certificates' }}"
    check_pair_needs: "{{ 'rotate authority' if rotate_authority | default(false) | bool and rotate_pair_steps is not defined else '' }}"

- name: Refuse a rotation that cannot be completed
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    # In a pair, `primacy rotate authority` alternates between the clusters, and names each run's steps in rotate_pair_steps.
    - name: Choose the steps
      ansible.builtin.set_fact:
        rotate__takes:
          trust: "{{ 'trust' in rotate__steps }}"
          sign: "{{ 'sign' in rotate__steps }}"
          drop: "{{ 'drop' in rotate__steps }}"
          new_keys: "{{ 'sign' in rotate__steps or rotate__steps is falsy }}"
      vars:
        rotate__steps: "{{ rotate_pair_steps | default('trust,sign,drop') if rotate_authority | default(false) | bool else '' }}"

    - name: Refuse check mode
      ansible.builtin.assert:
        that: not ansible_check_mode
        quiet: true
        fail_msg: "RotationRefused: each step needs the one before, so --check shows nothing. HINT: run `primacy rotate` without --yes."

    - name: Check that every host is running
      ansible.builtin.assert:
        that: rotate_stopped | length == 0
        quiet: true
        fail_msg: >-
          RotationRefused: {{ rotate_stopped | join(', ') }} must be running, or would keep the old keys and distrust a new authority.
          Nothing was changed. HINT: start the instances in EC2, and run this again.
      vars:
        # A retired generation never returns. A read replica that did not start keeps its valid certificate.
        rotate_stopped: >-
          {{ groups['all'] | difference(groups['up'] + groups['mon'] | default([]) + groups['db_retired'] | default([]) + ['localhost']
          + ([] if rotate_authority | default(false) | bool else primacy_replica_hosts)) | sort }}

- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Gather the hosts' facts
  hosts: &hosts ~^(db|pool|app|quorum|nat)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: true
  gather_subset: [min]
  tasks:
    - name: Refuse to install another release unattended
      ansible.builtin.include_role: {name: failover_agent, tasks_from: require_release}
      when: rotate_keeps_release | default(false) | bool and inventory_hostname in primacy_node_hosts

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Create the new authority
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Add a new authority to ca.crt
      ansible.builtin.include_role: &step
        name: cluster_secrets
        tasks_from: authority_step
      vars: {cluster_secrets__authority_step: trust}
      when: rotate__takes.trust or rotate__takes.sign # which needs its result

- name: Have every host trust both authorities
  ansible.builtin.import_playbook: internal/install_certificates.yml
  when: hostvars['localhost'].rotate__takes.trust

- name: Sign with the new authority
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Switch to the new authority's key
      when: hostvars['localhost'].rotate__takes.sign
      block:
        - name: Stop until clients trust the new authority, if asked to or if the old one's key is lost
          ansible.builtin.assert:
            that: rotate_clients_are_ready | default(rotate_is_chained) | bool
            quiet: true
            fail_msg: >-
              RotationPaused: all hosts trust both authorities{{ '' if rotate_is_chained else ", but the old one's key is lost, so clients
              with the old ca.crt would refuse the new certificates" }}. HINT: give every client {{ primacy_secrets_dir }}/ca.crt, then run
              this again with `-e rotate_clients_are_ready=true`.
          vars:
            rotate_is_chained: "{{ cluster_secrets__authority.result.chained }}"

        - name: Replace ca.key
          ansible.builtin.include_role: *step
          vars: {cluster_secrets__authority_step: sign}

- name: Make new keys
  hosts: *hosts
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Make new keys on the host
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: host_keys
      when: hostvars['localhost'].rotate__takes.new_keys

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Issue certificates for the new keys
  ansible.builtin.import_playbook: internal/certificates.yml
  when: hostvars['localhost'].rotate__takes.new_keys
  vars:
    cluster_secrets__host_keys: >-
      {%- set keys = {} -%}
      {%- for name in groups['up'] if hostvars[name].cluster_secrets__made.stdout is defined -%}
      {{- keys.update({name: hostvars[name].cluster_secrets__made.stdout | from_yaml}) -}}
      {%- endfor -%}
      {{ keys }}

- name: Use the new certificates
  ansible.builtin.import_playbook: internal/install_certificates.yml
  when: hostvars['localhost'].rotate__takes.new_keys

- name: Drop the old authority
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Remove the old authority from ca.crt
      ansible.builtin.include_role: *step
      vars: {cluster_secrets__authority_step: drop}
      when: hostvars['localhost'].rotate__takes.drop

- name: Have every host trust only the new authority
  ansible.builtin.import_playbook: internal/install_certificates.yml
  when: hostvars['localhost'].rotate__takes.drop

- name: Verify the certificates that the hosts serve, and delete the old keys
  hosts: *hosts
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Verify the new certificates, and delete the old keys
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: rotated
      when: hostvars['localhost'].rotate__takes.new_keys

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

# Last, because a run that is repeated after this step begins another rotation.
- name: Finish the rotation
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Record that the authority has been replaced
      when: hostvars['localhost'].rotate__takes.drop
      block:
        - name: Delete next-ca.key
          ansible.builtin.include_role: *step
          vars: {cluster_secrets__authority_step: finish}
      # A failure would have the user run this again. The next playbook stores the directory.
      rescue:
        - name: Check that only the copy in Secrets Manager is behind
          ansible.builtin.assert:
            that: cluster_secrets__authority is succeeded
            fail_msg: "{{ ansible_failed_result.msg | default('') }}"
            success_msg: >-
              The authority has been replaced, but Secrets Manager has not recorded the end. Run `primacy apply` on this controller.

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
