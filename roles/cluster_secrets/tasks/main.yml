---
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Create the secrets directory
  ansible.builtin.import_tasks: directory.yml
  vars:
    cluster_secrets__folders: >-
      {{ ['nodes', 'passwords', 'ssh'] + (['generations', 'generations/' ~ primacy_generation] if primacy_generation > 1 else []) }}
    cluster_secrets__record:
      cluster: "{{ primacy_cluster }}"
      region: "{{ primacy_region | default('') }}"

- name: Generate the passwords
  ansible.builtin.import_tasks: passwords.yml

# Corosync requires at least 128 characters.
- name: Generate the Corosync key
  ansible.builtin.set_fact:
    cluster_secrets_made: "{{ lookup('ansible.builtin.password', primacy_secrets_dir ~ '/corosync-key',
      length=256, chars=['ascii_letters', 'digits']) | length }}"
  when: primacy_ha_stack == 'pacemaker' and not ansible_check_mode
  no_log: true

# On a first run in check mode, the directory does not exist.
- name: Generate the keys
  ansible.builtin.include_tasks: keys.yml
  when: not cluster_secrets_folders.result.has_keys and not cluster_secrets_folders.result.is_planned

- name: Store the new secrets before they are used
  ansible.builtin.import_tasks: store.yml
