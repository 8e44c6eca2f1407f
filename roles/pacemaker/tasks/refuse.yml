---
- name: Which release does the host run?
  ansible.builtin.command:
    argv: [sh, -c, '. /etc/os-release; echo "$ID $VERSION_ID"']
  register: pacemaker__release
  changed_when: false
  check_mode: false

- name: Does it have Pacemaker 3?
  ansible.builtin.assert:
    that: pacemaker__release.stdout is match('debian') and pacemaker__release.stdout.split() | last is version('13', '>=')
    quiet: true
    fail_msg: >-
      ReleaseTooOld: {{ inventory_hostname }} runs {{ pacemaker__release.stdout }}; ha_stack pacemaker needs Pacemaker 3, which
      Debian has since 13. Nothing was changed on it. HINT: set ha_stack to agents, or replace the hosts one after the other by
      machines with Debian 13 (docs/how-to/maintenance.md, "Replace a node").

- name: Have two nodes a host for their third vote?
  ansible.builtin.assert:
    that: not pacemaker__has_third_vote or pacemaker_quorum_address != '' or ansible_check_mode # which makes no host
    quiet: true
    fail_msg: >-
      QuorumHostMissing: ha_stack is pacemaker and the cluster has 2 nodes, {{ pacemaker__names | join(' and ') }}; the group
      quorum has no host, expected one in a third zone. If one node fails, the other cannot know whether it may go on.
      Nothing was changed. HINT: run playbooks/provision.yml, which makes it; or set primacy_node_count to 3, or ha_stack to agents.
