---
- name: Generate the SSH key pair
  community.crypto.openssh_keypair:
    path: "{{ primacy_secrets_dir }}/ssh/id_ed25519"
    type: ed25519
    comment: "{{ primacy_cluster }}"
    mode: "0600"

- name: Create the cluster's CA
  ansible.builtin.import_tasks: authority.yml
