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
    iam_roles: "{{ postgresql_iam_logins | default([], true) | map(attribute='role') | map('string') | list }}"
    away: "{{ groups['db'] | default([]) | difference(groups['up'] | default(groups['db'] | default([]))) }}"
  environment:
    PGOPTIONS: "{{ {'TimeZone': none} | primacy.primacy.session_options }}" # VALID UNTIL is in the server's time zone

# A database's name has its creator's encoding. One that is not UTF-8 can be neither read nor connected to from here.
- name: Read the server's version, its databases, and the extensions that fix their own schema
  community.postgresql.postgresql_query:
    login_db: postgres
    login_port: "{{ postgresql_port }}"
    query: >-
      SELECT current_setting('server_version_num')::int / 10000 AS version,
      array(SELECT datname::text FROM pg_database WHERE datallowconn AND datconnlimit <> -2
      AND encode(replace(datname, chr(92), '')::bytea, 'hex') ~ '^([0-7].|([cd]|e.[89ab]|f.[89ab].[89ab]).[89ab].)*$') AS databases,
      array(SELECT name::text FROM pg_available_extension_versions WHERE schema IS NOT NULL) AS with_schema
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: postgresql__server
  changed_when: false
  when: postgresql_extensions is truthy or primacy_has_aws_s3 | default(false)

# They would fail on our search_path. Before PostgreSQL 17, turning them off also turns off the triggers of an extension's own tables.
- name: Find the extensions' databases that have event triggers
  community.postgresql.postgresql_query:
    login_db: "{{ item }}"
    login_port: "{{ postgresql_port }}"
    query: SELECT evtenabled FROM pg_event_trigger WHERE evtenabled = 'O'
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options(postgresql__server.query_result[0].version) }}"}
  loop: "{{ postgresql_extensions | default([], true) | map(attribute='database') | unique | list }}"
  register: postgresql__triggers
  changed_when: false
  when: postgresql__server.query_result[0].version < 17

# Without a schema, an extension would go to the first of the search_path, which is pg_catalog.
- name: Create the extensions
  community.postgresql.postgresql_ext:
    name: "{{ item.name }}"
    login_db: "{{ item.database }}"
    login_port: "{{ postgresql_port }}"
    schema: "{{ item.schema | default('', true) or (omit if item.name in postgresql__server.query_result[0].with_schema else 'public') }}"
    version: "{{ item.version | default(omit) }}"
    cascade: "{{ item.name == 'aws_s3' }}"
  environment:
    PGOPTIONS: >-
      {{ {'session_replication_role': 'replica' if item.database in postgresql__with_triggers | list else none}
      | primacy.primacy.session_options(postgresql__server.query_result[0].version) }}
  vars:
    postgresql__with_triggers: >-
      {{ postgresql__triggers.results | selectattr('rowcount', 'defined') | selectattr('rowcount') | map(attribute='item') | list }}
  loop: "{{ postgresql_extensions | default([], true) }}"
  loop_control: {label: "{{ item.name }} in {{ item.database }}"}

- name: Update the extension aws_s3
  ansible.builtin.include_tasks: aws_s3_update.yml
  when: primacy_has_aws_s3 | default(false) and not ansible_check_mode

- name: Grant the use of aws_s3
  ansible.builtin.include_tasks: aws_s3_grants.yml
  when: primacy_s3_roles | length > 0 and not ansible_check_mode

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
    - primacy_pooler | default('none') == 'pgpool' and not ansible_check_mode
    - pgpool_readers | default(primacy_endpoints | selectattr('name', 'equalto', 'reader') | list) | length > 0
    - pgpool_split_roles | default([]) | primacy.primacy.pgpool_splits(pgpool_settings | default({}))

- name: Warn of settings that harm pgpool's sessions
  ansible.builtin.debug:
    msg: >-
      SettingHarmsPooledSessions: {{ postgresql__harmful.query_result | map(attribute='found') | join('; ') }}. pgpool opens each
      session on the primary and a standby, so an idle timeout ends busy sessions, and serializable reads fail. HINT:
      docs/how-to/pooling.md lists the settings that help.
  when: postgresql__harmful.query_result | default([]) | length > 0
