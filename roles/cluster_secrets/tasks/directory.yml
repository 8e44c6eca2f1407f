---
- name: Create the secrets directory, keep it out of Git, and record the cluster that it belongs to
  primacy.primacy.controller:
    program: secrets_directory
    request:
      directory: "{{ primacy_secrets_dir | expanduser | realpath }}"
      folders: "{{ cluster_secrets__folders | default([]) }}"
      record: "{{ cluster_secrets__record | default({}) }}"
      is_stored: "{{ cluster_secrets__are_stored }}"
      dry: "{{ ansible_check_mode }}"
  register: cluster_secrets_folders
  check_mode: false
