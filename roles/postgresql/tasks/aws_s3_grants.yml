---
- name: Allow the declared roles to use aws_s3
  community.postgresql.postgresql_privs:
    login_db: "{{ item.0.database }}"
    login_port: "{{ postgresql_port }}"
    roles: "{{ primacy_s3_roles | join(',') }}"
    type: "{{ item.1.type }}"
    schema: "{{ item.1.schema | default(omit) }}"
    objs: "{{ item.1.objs }}"
    privs: "{{ item.1.privs }}"
  environment: # without event triggers
    PGOPTIONS: "{{ {'session_replication_role': 'replica'} | primacy.primacy.session_options(postgresql__server.query_result[0].version) }}"
  loop: >-
    {{ postgresql_extensions | default([], true) | selectattr('name', 'equalto', 'aws_s3')
    | product([{'type': 'schema', 'objs': 'aws_s3', 'privs': 'USAGE'},
    {'type': 'function', 'schema': 'aws_s3', 'objs': 'ALL_IN_SCHEMA', 'privs': 'EXECUTE'}]) }}
  loop_control: {label: "{{ item.1.privs }} in {{ item.0.database }}"}
