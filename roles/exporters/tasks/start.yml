---
- name: Create the role primacy_exporter and log in with it, if this node is the primary
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'role.sh') }}", role.sh, "{{ postgresql_port | string }}"]
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}", CHECK_MODE: "{{ ansible_check_mode }}"}
  register: exporters__role
  changed_when: exporters__role.stdout != ''
  check_mode: false
  when: exporters__on_node

- name: Start the exporters, or restart them if their files have changed
  ansible.builtin.command:
    argv: "{{ ['sh', '-c', lookup('ansible.builtin.file', 'start.sh'), 'start.sh', exporters__folder] + exporters__packages }}"
  register: exporters__started
  changed_when: exporters__started.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false

- name: Verify that each exporter listens, and refuses plain HTTP
  ansible.builtin.uri:
    url: http://{{ primacy_private_ip }}:{{ item }}/metrics
    status_code: 400
    use_proxy: false
  loop: "{{ exporters__ports.values() | list }}"
  register: exporters__answer
  until: exporters__answer is succeeded
  retries: 20
  delay: 1
  when: not ansible_check_mode
