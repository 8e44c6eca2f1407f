---
# Creates a CA and host certificates for poolers in front of an external database.
- name: Create the secrets directory
  ansible.builtin.file:
    path: "{{ primacy_secrets_dir }}"
    state: directory
    mode: "0700"
  register: cluster_secrets_folders

- name: Keep the secrets directory out of Git
  ansible.builtin.import_tasks: ignore.yml

- name: Create missing keys and certificates
  when: not (ansible_check_mode and cluster_secrets_folders is changed)
  block:
    - name: Create the CA
      ansible.builtin.include_tasks: authority.yml

    - name: Issue the certificates
      ansible.builtin.include_tasks: nodes.yml

- name: Store the new secrets before they are used
  ansible.builtin.import_tasks: store.yml
