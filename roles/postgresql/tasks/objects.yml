---
# Runs on the primary; the standbys receive the objects through replication. Nothing is ever dropped.
- name: Check that every password file exists
  ansible.builtin.assert:
    that: postgresql__missing_passwords | length == 0
    quiet: true
    fail_msg: >-
      RoleRefused: postgresql_roles names a password_file that is missing from {{ primacy_secrets_dir }}/passwords:
      {{ postgresql__missing_passwords | join(', ') }}. HINT: run `primacy apply` to generate it.
  when: not ansible_check_mode # in which provision.yml has generated none
  vars:
    postgresql__missing_passwords: >-
      {%- set missing = [] -%}
      {%- for role in postgresql__all_roles | primacy.primacy.roles_declared if role.password_file is not none
      and (primacy_secrets_dir ~ '/passwords/' ~ role.password_file) is not file -%}
      {{- missing.append(role.password_file ~ ' of ' ~ role.name) -}}
      {%- endfor -%}
      {{ missing }}

# The module hides the passwords and reports any object that it cannot create.
- name: Create the roles, databases and extensions
  primacy.primacy.declared_objects:
    port: "{{ postgresql_port }}"
    roles: "{{ postgresql__all_roles | primacy.primacy.roles_declared }}"
    passwords: >-
      {%- set passwords = {} -%}
      {%- for role in postgresql__all_roles | primacy.primacy.roles_declared if role.password_file is not none -%}
      {%- set file = primacy_secrets_dir ~ '/passwords/' ~ role.password_file -%}
      {{- passwords.update({role.name: lookup('ansible.builtin.file', file) if file is file else 'yet to be generated'}) -}}
      {%- endfor -%}
      {{ passwords }}
    databases: "{{ postgresql_databases | primacy.primacy.databases_declared(postgresql_version) }}"
    iam_roles: "{{ postgresql_iam_logins | default([], true) | map(attribute='role') | map('string') | list }}"
    away: >-
      {{ groups['db'] | default([]) | difference(groups['apply_reached'] | default(groups['up'] | default(groups['db'] | default([])))) }}
    extensions: "{{ postgresql__extensions | primacy.primacy.extensions_declared(postgresql__is_sized) }}"
    s3_revision: >-
      {{ lookup('ansible.builtin.file', 'aws_s3/aws_s3--1.2.sql') | regex_search('revision [0-9]+')
      if primacy_has_aws_s3 | default(false) else '' }}
    s3_roles: "{{ primacy_s3_roles | map('string') | list }}"
  register: postgresql__made

- name: Report the extensions that were left out
  ansible.builtin.import_tasks: waiting.yml

# Preflight sees only postgresql_settings.
- name: Find roles and databases with settings that harm pgpool's sessions
  primacy.primacy.host_program:
    name: harmful_settings
    arguments: {port: "{{ postgresql_port | int }}"}
  register: postgresql__harmful
  changed_when: false
  when:
    - primacy_pooler == 'pgpool' and not ansible_check_mode
    - pgpool_readers | default(primacy_endpoints | selectattr('name', 'equalto', 'reader') | list) | length > 0
    - pgpool_split_roles | default([], true) | primacy.primacy.pgpool_splits(pgpool_settings | default({}))

- name: Warn of settings that harm pgpool's sessions
  ansible.builtin.debug:
    msg: >-
      SettingHarmsPooledSessions: {{ postgresql__harmful.result | join('; ') }}. pgpool opens each
      session on the primary and a standby, so an idle timeout ends busy sessions, and serializable reads fail. HINT:
      docs/reference/poolers.md lists the settings that help.
  when: postgresql__harmful.result | default([]) | length > 0
