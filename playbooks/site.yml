---
# Builds a cluster from an empty account, or brings an existing one in line with the inventory. It changes only what differs, so you can
# run it again at any time.
- name: Create the network, the instances and the lease table
  ansible.builtin.import_playbook: provision.yml
  vars: {playbook_is_imported: true}

- name: Configure the hosts
  ansible.builtin.import_playbook: hosts.yml
  vars: {playbook_is_imported: true}

- name: Find out whether a new standby cluster waits for its partner
  ansible.builtin.import_playbook: internal/partner_status.yml

- name: Verify that clients can write, or read in a standby cluster
  ansible.builtin.import_playbook: prove.yml
  vars: {playbook_is_imported: true}
  when: &has_data not hostvars['localhost'].partner_is_awaited | default(false)

- name: Register the nodes with the load balancers, or delete them
  ansible.builtin.import_playbook: internal/balancer.yml
  when: *has_data

- name: Set up or stop Prometheus
  ansible.builtin.import_playbook: internal/prometheus.yml
  when: *has_data

- name: Verify that roles follow the LDAP groups
  ansible.builtin.import_playbook: internal/ldap_sync.yml
  when: *has_data

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Attach the partner, and say what to run next
  ansible.builtin.import_playbook: internal/partner.yml

- name: Say how to connect, and what is unprotected
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Summarize the cluster
      ansible.builtin.include_role: {name: primacy, tasks_from: closing}

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
