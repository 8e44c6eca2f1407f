---
# Runs on the host of the group `quorum`. Installs corosync-qnetd.service, which gives two nodes a third vote on port 5403.
- name: Check the requirements for Pacemaker
  ansible.builtin.import_tasks: refuse.yml

- name: Install corosync-qnetd
  ansible.builtin.apt:
    name: corosync-qnetd
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  register: pacemaker__installed

- name: Create the quorum device's CA and the client certificate
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'voter.sh') }}", voter.sh, "{{ primacy_cluster }}"]
  register: pacemaker__voter
  changed_when: "'Signing' in pacemaker__voter.stderr"
  no_log: true
  when: not ansible_check_mode

- name: Enable and start corosync-qnetd
  ansible.builtin.systemd_service:
    name: corosync-qnetd.service
    enabled: true
    state: started
  when: not (ansible_check_mode and pacemaker__installed is changed)
