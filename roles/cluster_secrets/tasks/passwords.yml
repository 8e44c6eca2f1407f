---
# The lookup creates each file (0600) on first use and reads it afterwards, and has Ansible mask the password from then on. Check mode
# must not create any.
- name: Generate the passwords and the bootstrap token
  ansible.builtin.set_fact:
    cluster_secrets_made: "{{ query('ansible.builtin.password', *cluster_secrets__paths,
      length=32, chars=['ascii_letters', 'digits']) | length }}"
  when: not ansible_check_mode
  no_log: true
  vars:
    cluster_secrets__paths: >-
      {{ [primacy_secrets_dir ~ '/passwords/'] | product(cluster_secrets_passwords | unique) | map('join') | list
      + [primacy_secrets_dir ~ '/bootstrap-token'] }}
