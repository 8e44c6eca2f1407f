---
# Runs on the temporary instance.
- name: Wait for SSH
  ansible.builtin.wait_for_connection:
    timeout: 300
    sleep: 1

- name: Gather facts
  ansible.builtin.setup:
    gather_subset: [min]

- name: Configure the operating system
  ansible.builtin.include_role:
    name: host_base

# The data is on the root volume.
- name: Install PostgreSQL
  ansible.builtin.include_role:
    name: postgresql
    tasks_from: packages

- name: Install the locales of the declared databases
  ansible.builtin.include_role:
    name: postgresql
    tasks_from: locales

- name: Create the directory for the data
  primacy.primacy.file_set:
    entries:
      - {path: "{{ postgresql_data_mount }}", state: directory, owner: postgres, group: postgres, mode: "0700"}
