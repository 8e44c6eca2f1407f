---
# Membership in Corosync is not enough: until it has joined the controller, a new node shows its own, empty configuration.
- name: Wait until all running nodes have joined Pacemaker
  ansible.builtin.command:
    argv: [cibadmin, --query, --no-children, --xpath, "//node_state[@join='member']"]
  register: pacemaker__joined
  changed_when: false
  check_mode: false
  until: ansible_play_hosts | difference(pacemaker__joined.stdout | regex_findall('uname="([^"]+)"')) | length == 0
  retries: 90
  delay: 1
  run_once: true

- name: Update Primacy's part of the Pacemaker configuration
  primacy.primacy.host_program:
    name: load_cib
    arguments: {xml: "{{ lookup('primacy.primacy.template', 'cib.xml.j2') }}", dry: "{{ ansible_check_mode }}"}
  check_mode: false
  run_once: true

- name: Remove former members from Pacemaker
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'forget.sh') }}", forget.sh, "{{ pacemaker__names | join(' ') }}"]
  register: pacemaker__forgotten
  changed_when: pacemaker__forgotten.stdout != ''
  run_once: true
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false
