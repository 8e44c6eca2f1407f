---
# Runs on a node that already has nofailover set (nofailover.yml).
- name: Hand the primary's work to a standby
  ansible.builtin.include_role: {name: rolling, tasks_from: switch_over}

- name: Take the node out of service
  ansible.builtin.include_role: {name: rolling, tasks_from: take_out}
  vars: {rolling__leaves: true}

- name: Lower the votes that the remaining nodes need for quorum
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'keep_quorum.sh') }}", keep_quorum.sh, "{{ primacy_node_count | string }}"]
    expand_argument_vars: false
  changed_when: true
  delegate_to: "{{ groups['shrink_stays'] | sort | first }}"
  when: primacy_has_pacemaker and inventory_hostname in primacy_node_hosts

- name: Stop PostgreSQL and what supervises it
  primacy.primacy.host_program:
    name: service
    arguments: {step: stop, node: "{{ inventory_hostname }}"}

- name: Keep the node out of the Pacemaker cluster after a reboot
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    enabled: false
  loop: [pacemaker.service, corosync.service]
  when: primacy_has_pacemaker and inventory_hostname in primacy_node_hosts
