---
# Builds a cluster from an empty account, or brings an existing one in line with the inventory. It changes only what differs, so you can
# run it again at any time.
- name: Create the network, the instances and the lease table
  ansible.builtin.import_playbook: provision.yml
  vars: {playbook_is_imported: true, site__is_whole: "{{ site_whole | default(false) }}"}

- name: Begin the part record
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: record}

# Otherwise, after a run that fails halfway, `primacy maintain` would take an older inventory for the current one.
- name: Record that the inventory supersedes earlier ones
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Record the inventory before any host has it
      ansible.builtin.import_role: {name: primacy, tasks_from: record_applied}
      vars: {primacy__is_partial: true}

- name: Configure and verify the cluster
  ansible.builtin.import_playbook: internal/configure.yml

- name: End the last part
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: end}

- name: Say how to connect, and what is unprotected
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Summarize the cluster
      ansible.builtin.include_role: {name: primacy, tasks_from: closing}

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
