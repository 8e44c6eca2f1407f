---
# Runs on each host. Only the public keys leave it.
- name: Make a new key for each of the host's certificates
  ansible.builtin.command:
    argv: "{{ ['bash', '-c', lookup('ansible.builtin.file', 'make_keys.sh'), 'make_keys.sh'] + cluster_secrets_kinds }}"
    expand_argument_vars: false
  register: cluster_secrets__made
  changed_when: true
  when: cluster_secrets_kinds | length > 0
  vars:
    cluster_secrets_kinds: >-
      {{ ['nodes', 'servers', 'monitors', 'replicators', 'poolers', 'exporters']
      | map('regex_replace', '^', primacy_secrets_dir ~ '/') | map('regex_replace', '$', '/' ~ inventory_hostname ~ '.crt')
      | select('file') | map('dirname') | map('basename') | list }}
