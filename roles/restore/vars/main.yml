---
# `primacy extract` passes the version of the generation that it reads.
restore__version: "{{ postgresql_version }}"

restore__dir: /var/lib/primacy-restore
restore__generation: "{{ restore__plan.generation | default(restore_generation) }}"
restore__stanza: "{{ restore_cluster }}{{ '-g' ~ restore__generation if restore__generation | int > 1 else '' }}"
restore__default_bucket: "{{ ['primacy', restore_cluster, restore__caller.account, primacy_region] | join('-') }}"
restore__question:
  region: "{{ primacy_region }}"
  # The second default is the copy that a cluster in another region keeps in this one.
  buckets: >-
    {{ [restore_bucket] if restore_bucket else [primacy_backup_bucket] if primacy_backup_bucket != 'create'
    else [restore__default_bucket] + ([restore__default_bucket ~ '-copy'] if restore__default_bucket | length < 59 else []) }}
  cluster: "{{ restore_cluster }}"
  generation: "{{ restore_generation | int }}"
  major_version: "{{ restore__version | string }}"
  base_backup: "{{ restore_base_backup }}"
  as_of: "{{ restore_as_of | default('', true) | string }}"
  typed:
    time: "{{ restore_to | string }}"
    name: "{{ restore_to_name | string }}"
    xid: "{{ restore_to_xid | string }}"
    lsn: "{{ restore_to_lsn | string }}"
    backup: "{{ restore_snapshot | string }}"
    timeline: "{{ restore_timeline | string }}"
restore__plan: "{{ hostvars['localhost'].restore__preview.result.answer }}"
restore__found: "{{ hostvars[groups['db'] | sort | first].restore__result.answer | default({}) }}"
restore__request:
  bin_dir: "{{ restore__version | primacy.primacy.bin_dir }}"
  data_dir: "{{ postgresql_data_dir }}"
  config: "{{ restore__dir }}/pgbackrest.conf"
  cluster: "{{ restore__stanza }}"
  target: "{{ restore__plan.target }}"
  as_of_s: "{{ restore__plan.as_of_s | default(0) }}"
  allow_invalid: "{{ restore_allow_invalid_databases | bool }}"
  base_backup: "{{ restore_base_backup }}"
  replaced_passwords: >-
    {%- set names = [] -%}
    {%- for role in (postgresql_roles | default([], true) + primacy_pool_watch_roles) | primacy.primacy.roles_declared
    if role.password_file is not none or role.password_null -%}
    {{- names.append(role.name) -}}
    {%- endfor -%}
    {{ names }}
  is_copy: "{{ primacy_copy_of is truthy and restore__proof is not defined }}"
  masking: >-
    {%- set scripts = {} -%}
    {%- for database, file in restore_masking.items() if restore__proof is not defined -%}
    {{- scripts.update({database: lookup('ansible.builtin.file', [inventory_dir, file] | path_join)}) -}}
    {%- endfor -%}
    {{ scripts }}
  options: "{{ restore__options | default([]) }}"
  proof: "{{ restore__proof | default({}) }}" # extra checks for playbooks/prove_backup.yml
