---
# provision__balancer is a step of src/primacy/controller/reader_balancer.py, followed by its arguments.
- name: Manage the readers' load balancer, step {{ provision__balancer[0] }}
  primacy.primacy.controller:
    program: reader_balancer
    step: "{{ provision__balancer[0] }}"
    request:
      region: "{{ provision_region }}"
      cluster: "{{ provision_cluster | string }}"
      secrets_dir: "{{ provision_secrets_dir | expanduser | realpath }}"
      args: "{{ provision__balancer[1:] | map('string') | list }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__balanced
  when: not ansible_check_mode

- name: Report what a real run would do with the readers' load balancer
  ansible.builtin.debug:
    msg: A real run would {{ provision__balancer[0] }} the load balancer.
  changed_when: true
  when: ansible_check_mode and provision__balancer[0] == ('delete' if primacy_reader_balancer_file is file else 'create')
