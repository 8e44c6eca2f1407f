---
# Installs:
#   corosync.service, pacemaker.service      packages held, because an upgrade would restart them
#   /etc/corosync/corosync.conf, authkey
#   ocf:primacy:postgresql, ocf:primacy:vpc_route, stonith:fence_primacy
#                                            they call the agent; stop also works without it (D7)
#   corosync-qdevice.service                 with two nodes: the client of the quorum device (quorum.yml)
#   Primacy's part of the Pacemaker configuration
#
# Never changes the primary: Pacemaker stays in maintenance mode until decide.yml.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Check the requirements for Pacemaker
  ansible.builtin.import_tasks: refuse.yml

- name: Install and configure Pacemaker
  ansible.builtin.import_tasks: install.yml

- name: Configure the quorum device client
  ansible.builtin.import_tasks: third_vote.yml

- name: Configure the cluster
  ansible.builtin.import_tasks: configure.yml
  when: not (ansible_check_mode and pacemaker__installed is changed)
