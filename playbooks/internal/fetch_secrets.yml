---
# Runs before anything reads the secrets directory, or connects to a host with the SSH key in it.
- name: Fetch the secrets
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    - name: Fetch the secrets from Secrets Manager
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: fetch
        apply: {tags: always}
      tags: always
      when:
        - cluster_secrets_fetched is not defined and check_fetches_secrets | default(true)
        - primacy_has_secrets_manager or (primacy_secrets_dir | default('') ~ '/stored.json') is file

    # Once per run, and only after the roles were validated. A cluster that was never complete has no clients.
    - name: Compare the roles with their published logins
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: check_logins
        apply: {tags: always}
      tags: always
      when:
        - cluster_secrets_fetched is defined and cluster_secrets__checked is not defined and check__names is not defined
        - (primacy_secrets_dir ~ '/system-identifier') is file
