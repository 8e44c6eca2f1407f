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
- name: Create the roles and databases
  declared_objects:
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
  environment:
    # VALID UNTIL is in the server's time zone. The statistics views would show the verifiers.
    PGOPTIONS: "{{ {'TimeZone': none, 'track_activities': 'off', 'pg_stat_statements.track': 'none'} | primacy.primacy.session_options }}"
  register: postgresql__declared

- name: Create the declared extensions
  ansible.builtin.import_tasks: extensions.yml

- name: Update the extension aws_s3
  ansible.builtin.include_tasks: aws_s3_update.yml
  when: primacy_has_aws_s3 | default(false)

- name: Grant the use of aws_s3
  ansible.builtin.include_tasks: aws_s3_grants.yml
  # Check mode has not created a new role or extension.
  when: primacy_s3_roles | length > 0 and not (ansible_check_mode and (postgresql__declared is changed or postgresql__created is changed))

# Preflight sees only postgresql_settings.
- name: Find roles and databases with settings that harm pgpool's sessions
  community.postgresql.postgresql_query:
    login_db: postgres
    login_port: "{{ postgresql_port }}"
    query: >-
      SELECT concat_ws(' ', 'role ' || rolname, 'database ' || datname, 'has', setting) AS found
      FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase,
      unnest(s.setconfig) setting
      WHERE setting ~* '^(idle_(in_transaction_)?session_timeout=.*[1-9]|default_transaction_isolation=serializable)' ORDER BY 1
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: postgresql__harmful
  changed_when: false
  when:
    - primacy_pooler == 'pgpool' and not ansible_check_mode
    - pgpool_readers | default(primacy_endpoints | selectattr('name', 'equalto', 'reader') | list) | length > 0
    - pgpool_split_roles | default([], true) | primacy.primacy.pgpool_splits(pgpool_settings | default({}))

- name: Warn of settings that harm pgpool's sessions
  ansible.builtin.debug:
    msg: >-
      SettingHarmsPooledSessions: {{ postgresql__harmful.query_result | map(attribute='found') | join('; ') }}. pgpool opens each
      session on the primary and a standby, so an idle timeout ends busy sessions, and serializable reads fail. HINT:
      docs/how-to/pooling.md lists the settings that help.
  when: postgresql__harmful.query_result | default([]) | length > 0
