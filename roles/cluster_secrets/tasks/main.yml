---
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Create the secrets directory
  ansible.builtin.file:
    path: "{{ primacy_secrets_dir }}/{{ item }}"
    state: directory
    mode: "0700"
  loop: >-
    {{ ['', 'nodes', 'passwords', 'ssh'] + (['generations', 'generations/' ~ primacy_generation] if primacy_generation > 1 else []) }}
  loop_control: {label: "{{ primacy_secrets_dir }}/{{ item }}"}
  register: cluster_secrets_folders

- name: Keep the secrets directory out of Git
  ansible.builtin.import_tasks: ignore.yml

# src/primacy_base/inventory/identity.py has refused the directory if it is another cluster's.
- name: Record the cluster that the secrets belong to
  ansible.builtin.copy:
    content: "{{ cluster_secrets__record | to_json }}"
    dest: "{{ cluster_secrets__file }}"
    mode: "0600"
  when:
    - cluster_secrets__file is not file or lookup('ansible.builtin.file', cluster_secrets__file) != cluster_secrets__record | to_json
    - not (ansible_check_mode and cluster_secrets_folders is changed)
  changed_when: not cluster_secrets__are_stored  # each controller has a file of its own
  vars:
    cluster_secrets__file: "{{ primacy_secrets_dir | expanduser | realpath }}/cluster.json"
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
  when: not (ansible_check_mode and cluster_secrets_folders is changed)
  block:
    - name: Generate the SSH key pair
      community.crypto.openssh_keypair:
        path: "{{ primacy_secrets_dir }}/ssh/id_ed25519"
        type: ed25519
        comment: "{{ primacy_cluster }}"
        mode: "0600"

    - name: Create the cluster's CA
      ansible.builtin.include_tasks: authority.yml

- name: Store the new secrets before they are used
  ansible.builtin.import_tasks: store.yml
