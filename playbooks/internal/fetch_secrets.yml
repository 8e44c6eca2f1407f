---
# Runs before anything reads the secrets directory, or connects to a host with the SSH key in it.
- name: Fetch the secrets
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Fetch the secrets from Secrets Manager
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: fetch
        apply: {tags: always}
      tags: always
      when:
        - cluster_secrets_fetched is not defined and check_fetches_secrets | default(true)
        - primacy_secrets | default('') == 'secrets-manager' or (primacy_secrets_dir | default('') ~ '/stored.json') is file
