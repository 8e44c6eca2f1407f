---
# All that site.yml does after provision.yml. internal/plan.yml leaves it out for a cluster that has not been built.
- name: Configure the hosts
  ansible.builtin.import_playbook: ../hosts.yml
  vars: {playbook_is_imported: true}

- name: Begin the part health
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: health}

- name: Find out whether a new standby cluster waits for its partner
  ansible.builtin.import_playbook: partner_status.yml

- name: Verify that clients can write, or read in a standby cluster
  ansible.builtin.import_playbook: ../prove.yml
  vars: {playbook_is_imported: true}
  when: &has_data not hostvars['localhost'].partner_is_awaited | default(false)

- name: Begin the part balancers
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: balancers}

- name: Register the nodes with the load balancers, or delete them
  ansible.builtin.import_playbook: balancer.yml
  when: *has_data

- name: Begin the part prometheus
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: prometheus}

- name: Set up or stop Prometheus
  ansible.builtin.import_playbook: prometheus.yml
  when: *has_data

- name: Begin the part directory
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: directory}

- name: Verify that roles follow the LDAP groups
  ansible.builtin.import_playbook: ldap_sync.yml
  when: *has_data

- name: Begin the part handover
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: handover}

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: release_replicas.yml

- name: Attach the partner, and say what to run next
  ansible.builtin.import_playbook: partner.yml
