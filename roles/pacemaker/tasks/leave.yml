---
# Returns failover control to the agents and stops Pacemaker, if present. PostgreSQL keeps running. An interrupted run resumes.
- name: Check which Pacemaker units are enabled or running
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'inspect.sh') }}"]
  register: pacemaker__here
  changed_when: false
  check_mode: false

# First, because a node that rebooted during the change would start a Pacemaker that is unaware of it and might fence.
- name: Disable Pacemaker and Corosync at boot
  ansible.builtin.command:
    argv: "{{ ['systemctl', 'disable'] + pacemaker__here.stdout_lines | select('match', 'enabled') | map('split') | map('last') | list }}"
  changed_when: true
  when: "'enabled' in pacemaker__here.stdout and not ansible_check_mode"

- name: Put Pacemaker into maintenance mode
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'tie.sh') }}"]
  register: pacemaker__tied
  changed_when: true
  when: inventory_hostname == pacemaker__speaker and not ansible_check_mode

- name: Look up which stack controls failover
  ansible.builtin.command: failoverctl status --json
  register: pacemaker__status
  changed_when: false
  check_mode: false
  run_once: true

- name: Return failover control to the agents
  ansible.builtin.command: failoverctl stack agents
  changed_when: true
  run_once: true
  when: (pacemaker__status.stdout | from_json).stack | default('agents') == 'pacemaker' and not ansible_check_mode

- name: Stop Pacemaker, then Corosync
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    state: stopped
  loop: "{{ pacemaker__here.stdout_lines | select('match', 'runs') | map('split') | map('last') }}"
  when: not ansible_check_mode

- name: Delete the stack record on the controller
  ansible.builtin.file:
    path: "{{ primacy_secrets_dir }}/stack"
    state: absent
  delegate_to: localhost
  become: false
  run_once: true

- name: Store the deletion
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: primacy_has_secrets_manager

- name: Report resources that are no longer managed
  ansible.builtin.debug:
    msg: >-
      Pacemaker also managed {{ pacemaker__tied.stdout_lines | join(', ') }}. These resources are left as they are, and nothing will
      restart or move them. HINT: give them their own systemd units.
  when: pacemaker__tied.stdout | default('') != ''
