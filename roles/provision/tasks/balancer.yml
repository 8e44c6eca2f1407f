---
# provision__balancer is a verb of src/primacy/controller/reader_balancer.py, followed by its arguments.
- name: Manage the readers' load balancer, step {{ provision__balancer[0] }}
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.reader_balancer', provision__balancer[0], provision_region, provision_cluster,
      provision_secrets_dir | expanduser | realpath] + provision__balancer[1:] | map('string') | list }}
  environment: "{{ primacy_tag_environment }}"
  register: provision__balanced
  changed_when: provision__balanced.rc == 0 and (provision__balanced.stdout | from_json).changed | length > 0
  when: not ansible_check_mode

- name: Report what a real run would do with the readers' load balancer
  ansible.builtin.debug:
    msg: A real run would {{ provision__balancer[0] }} the load balancer.
  changed_when: true
  when: ansible_check_mode and provision__balancer[0] == ('delete' if primacy_reader_balancer_file is file else 'create')
