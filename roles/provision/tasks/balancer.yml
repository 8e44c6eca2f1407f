---
# provision__balancer is a step of src/primacy/controller/reader_balancer.py, followed by its arguments. provision__side is
# `reader` or `writer`.
- name: Manage the load balancer, step {{ provision__balancer[0] }}
  primacy.primacy.controller:
    program: reader_balancer
    step: "{{ provision__balancer[0] }}"
    request:
      region: "{{ provision_region }}"
      cluster: "{{ provision_cluster | string }}"
      secrets_dir: "{{ provision_secrets_dir | expanduser | realpath }}"
      side: "{{ provision__side }}"
      args: "{{ provision__balancer[1:] | map('string') | list }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__balanced
  when: not ansible_check_mode

- name: Report what a real run would do with the load balancer
  ansible.builtin.debug:
    msg: A real run would {{ provision__balancer[0] }} the {{ provision__side }} load balancer.
  changed_when: true
  when: ansible_check_mode and provision__balancer[0] == ('delete' if provision__side in primacy_recorded_balancers else 'create')
