---
# In every database, because a superuser may have created the extension by hand. Both steps are one transaction.
- name: Update aws_s3 where it has an earlier revision
  community.postgresql.postgresql_query:
    login_db: "{{ item }}"
    login_port: "{{ postgresql_port }}"
    query:
      - "{{ postgresql__s3_outdated }}"
      - >-
        DO $$ BEGIN IF {{ not ansible_check_mode }} AND EXISTS ({{ postgresql__s3_outdated }}) THEN
        ALTER EXTENSION aws_s3 UPDATE TO 'next'; ALTER EXTENSION aws_s3 UPDATE TO '1.2'; END IF; END $$
  environment: # without event triggers
    PGOPTIONS: "{{ {'session_replication_role': 'replica'} | primacy.primacy.session_options(postgresql__server.query_result[0].version) }}"
  loop: "{{ postgresql__server.query_result[0].databases }}"
  loop_control: {label: "extension aws_s3 in {{ item }}"}
  register: postgresql__s3_updated
  changed_when: postgresql__s3_updated.query_all_results[0] | default([]) | length > 0
  vars:
    # Other extensions of this name have no foreign server. The version 'next' is missing until hosts.yml has installed the scripts.
    postgresql__s3_outdated: >-
      SELECT extname FROM pg_extension e JOIN pg_depend d ON d.refclassid = e.tableoid AND d.refobjid = e.oid
      WHERE extname = 'aws_s3' AND d.classid = 'pg_foreign_server'::regclass AND obj_description(d.objid, 'pg_foreign_server')
      IS DISTINCT FROM '{{ lookup('ansible.builtin.file', 'aws_s3/aws_s3--1.2.sql') | regex_search('revision [0-9]+') }}'
      AND EXISTS (SELECT FROM pg_available_extension_versions WHERE name = extname AND version = 'next')
