---
- name: Import the client certificate for the quorum device
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'enrol.sh') }}"]
    stdin: "{{ pacemaker__credentials.stdout }}"
  register: pacemaker__enrolled
  changed_when: pacemaker__enrolled.stdout != ''
  no_log: true
  # If the quorum host is stopped, this node already has the certificate or gets it in a later run.
  when: pacemaker__has_third_vote and pacemaker__credentials.stdout is defined and not ansible_check_mode
  vars:
    pacemaker__credentials: "{{ hostvars[groups['quorum'] | default(['localhost']) | sort | first].pacemaker__voter | default({}) }}"

- name: Enable and start corosync-qdevice
  ansible.builtin.systemd_service:
    name: corosync-qdevice.service
    enabled: true
    state: started
  when: pacemaker__has_third_vote and not (ansible_check_mode and pacemaker__installed is changed)

- name: Check for a quorum device client that is no longer needed
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'inspect.sh') }}"]
  register: pacemaker__here
  changed_when: false
  check_mode: false
  when: not pacemaker__has_third_vote

- name: Stop and disable corosync-qdevice
  ansible.builtin.systemd_service:
    name: corosync-qdevice.service
    enabled: false
    state: stopped
  when: not pacemaker__has_third_vote and 'enabled corosync-qdevice.service' in pacemaker__here.stdout
