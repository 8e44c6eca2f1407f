---
# Makes a cluster of the next generation's instances. `primacy migrate` runs it with the inventory plugin `generation`, and limits it
# to them.
- name: Configure the hosts
  ansible.builtin.import_playbook: ../hosts.yml
  vars: {playbook_is_imported: true}

- name: Wait for the cluster to form
  ansible.builtin.import_playbook: ../prove.yml
  vars: {playbook_is_imported: true}

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: finish.yml
