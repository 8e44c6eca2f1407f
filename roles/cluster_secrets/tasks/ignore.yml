---
- name: Keep the secrets directory out of Git
  ansible.builtin.copy:
    content: "*\n"
    dest: "{{ primacy_secrets_dir }}/.gitignore"
    mode: "0600"
  when:
    - (primacy_secrets_dir | expanduser ~ '/.gitignore') is not file
    - not (ansible_check_mode and cluster_secrets_folders is changed)
