---
# Leaves behind:
#   corosync.service, pacemaker.service      held back from upgrades, which would restart them
#   /etc/corosync/corosync.conf, authkey
#   ocf:primacy:postgresql, ocf:primacy:vpc_route, stonith:fence_primacy
#                                            they ask the agent; a stop works without it (D7)
#   corosync-qdevice.service                 with two nodes: it asks for the third vote (quorum.yml)
#   Pacemaker's configuration, as far as it is ours
#
# Never changes who is primary: Pacemaker keeps its hands off everything until decide.yml.
- name: Refuse a host that cannot run it
  ansible.builtin.import_tasks: refuse.yml

- name: Install it with its settings
  ansible.builtin.import_tasks: install.yml

- name: Act on what changed
  ansible.builtin.meta: flush_handlers

- name: Have a third vote with two nodes
  ansible.builtin.import_tasks: third_vote.yml

- name: Configure the cluster
  ansible.builtin.import_tasks: configure.yml
  when: not (ansible_check_mode and pacemaker__installed is changed)
