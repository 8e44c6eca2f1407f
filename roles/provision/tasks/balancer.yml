---
# provision__balancer is a step of src/primacy/controller/reader_balancer.py, followed by its arguments. provision__side is
# `reader` or `writer`.
- name: Manage the load balancer, step {{ provision__balancer[0] }}
  primacy.primacy.controller:
    program: reader_balancer
    step: "{{ provision__balancer[0] }}"
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      secrets_dir: "{{ primacy_secrets_dir | expanduser | realpath }}"
      side: "{{ provision__side }}"
      args: "{{ provision__balancer[1:] | map('string') | list }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__balanced
  check_mode: false
