---
# Runs on the primary; the standbys receive the objects through replication. Nothing is ever dropped.
- name: Check that every password file exists
  ansible.builtin.assert:
    that: postgresql__missing_passwords | length == 0
    quiet: true
    fail_msg: >-
      RoleRefused: postgresql_roles names a password_file that is missing from {{ postgresql_secrets_dir }}/passwords:
      {{ postgresql__missing_passwords | join(', ') }}. HINT: run playbooks/provision.yml to generate it.
  vars:
    postgresql__missing_passwords: >-
      {%- set missing = [] -%}
      {%- for role in postgresql__all_roles | primacy.primacy.roles_declared if role.password_file is not none
      and (postgresql_secrets_dir ~ '/passwords/' ~ role.password_file) is not file -%}
      {{- missing.append(role.password_file ~ ' of ' ~ role.name) -}}
      {%- endfor -%}
      {{ missing }}

# The module hides the passwords and reports any object that it cannot create.
- name: Create the roles and databases
  declared_objects:
    port: "{{ postgresql_port }}"
    roles: "{{ postgresql__all_roles | primacy.primacy.roles_declared }}"
    passwords: >-
      {%- set passwords = {} -%}
      {%- for role in postgresql__all_roles | primacy.primacy.roles_declared if role.password_file is not none -%}
      {%- set file = postgresql_secrets_dir ~ '/passwords/' ~ role.password_file -%}
      {{- passwords.update({role.name: lookup('ansible.builtin.file', file)}) -}}
      {%- endfor -%}
      {{ passwords }}
    databases: "{{ postgresql_databases | primacy.primacy.databases_declared(postgresql_version) }}"
    away: "{{ groups['db'] | default([]) | difference(groups['up'] | default(groups['db'] | default([]))) }}"

- name: Create the extensions
  community.postgresql.postgresql_ext:
    name: "{{ item.name }}"
    login_db: "{{ item.database }}"
    login_port: "{{ postgresql_port }}"
    schema: "{{ item.schema | default(omit) }}"
    version: "{{ item.version | default(omit) }}"
  loop: "{{ postgresql_extensions | default([], true) }}"
  loop_control: {label: "{{ item.name }} in {{ item.database }}"}
