---
# Runs on each host after a rotation. A reload that fails leaves the old certificate in use, and is only logged.
- name: Verify that PostgreSQL and the pooler serve their new keys
  ansible.builtin.shell:
    cmd: >-
      set -o pipefail; timeout 10 openssl s_client -starttls postgres -connect {{ item.at | quote }} </dev/null 2>/dev/null
      | openssl x509 -noout -pubkey
    executable: /bin/bash
  register: cluster_secrets__served
  changed_when: false
  until: cluster_secrets__served.stdout == cluster_secrets_keys[item.kind] | trim
  retries: 10
  delay: 1
  loop:
    - {kind: servers, at: "{{ primacy_private_ip }}:{{ postgresql_port }}", runs: "{{ 'db' in group_names }}"}
    - kind: poolers
      at: "{{ primacy_private_ip }}:{{ primacy_pool_port }}"
      runs: "{{ pgpool__written is defined and pgpool__written is not skipped or pgbouncer__written is defined }}"
  loop_control: {label: "{{ item.kind }}"}
  when: item.runs | bool
  vars: &keys
    cluster_secrets_keys: "{{ cluster_secrets__made.stdout | default('{}') | from_yaml }}"

- name: Delete the keys of earlier rotations
  ansible.builtin.command:
    argv: "{{ ['find', '/etc/primacy/keys', '-type', 'f'] + cluster_secrets_kept + ['-print', '-delete'] }}"
  register: cluster_secrets__deleted
  changed_when: cluster_secrets__deleted.stdout != ''
  when: cluster_secrets_keys | length > 0
  vars:
    cluster_secrets_kept: >-
      {%- set words = [] -%}
      {%- for kind in cluster_secrets_keys -%}
      {%- set file = primacy_secrets_dir ~ '/' ~ kind ~ '/' ~ inventory_hostname ~ '.key' -%}
      {{- words.extend(['!', '-path', lookup('ansible.builtin.file', file)] if file is file else []) -}}
      {%- endfor -%}
      {{ words }}
    <<: *keys
