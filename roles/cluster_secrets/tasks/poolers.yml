---
# Creates a CA and host certificates for poolers in front of an external database.
- name: Create the secrets directory
  ansible.builtin.import_tasks: directory.yml

- name: Create missing keys and certificates
  when: not cluster_secrets_folders.result.is_planned
  block:
    - name: Create the CA
      ansible.builtin.include_tasks: authority.yml

    - name: Issue the certificates
      ansible.builtin.include_tasks: nodes.yml

- name: Store the new secrets before they are used
  ansible.builtin.import_tasks: store.yml
