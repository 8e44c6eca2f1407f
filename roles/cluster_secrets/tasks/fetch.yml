---
- name: Check that the secrets have not moved to Secrets Manager
  ansible.builtin.assert:
    that: cluster_secrets__are_stored
    quiet: true
    fail_msg: >-
      SecretsMoved: primacy_secrets is 'directory', but {{ primacy_secrets_dir }} is a working copy of a secret in Secrets Manager, and may
      be outdated. Nothing was changed. HINT: set primacy_secrets: secrets-manager, or move the secrets back with
      `primacy move-secrets`.

- name: Fetch the secrets directory from Secrets Manager
  ansible.builtin.include_tasks: step.yml
  vars:
    cluster_secrets__step: fetch

# Once per run: a later fetch would mix another controller's changes into what this run has already decided.
- name: Record that the secrets were fetched
  ansible.builtin.set_fact:
    cluster_secrets_fetched: true
