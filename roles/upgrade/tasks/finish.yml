---
# Runs on the nodes of upgrade__serving. The agents and failover-upgrade-finish.service do the work; this waits and verifies.
- name: Wait until the node has switched to the inventory's version
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: inspect, wanted_dir: "{{ upgrade__data_dir }}"}
  register: upgrade__switched
  until: >-
    upgrade__switched.result is defined and upgrade__now.version == upgrade__version and upgrade__now.status is truthy
    and not upgrade__now.busy
  retries: 100
  delay: 2
  vars:
    upgrade__now: "{{ upgrade__switched.result }}"

- name: Wait for nodes that are copying data
  ansible.builtin.import_role:
    name: failover_agent
    tasks_from: await_copies
  vars:
    failover_agent__awaited: "{{ upgrade__serving }}"
  when: inventory_hostname == upgrade__serving | min

- name: Wait for one primary, streaming standbys and the writer's route
  ansible.builtin.import_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 60, nodes: "{{ upgrade__serving }}", routed: true}

# Before the next wait, after which the stanza has this identifier.
- name: Record the system identifier
  ansible.builtin.copy:
    content: "{{ upgrade__healthy.system_identifier }}\n"
    dest: "{{ primacy_identifier_file }}"
    mode: "0600"
  delegate_to: localhost
  become: false
  when: upgrade__is_primary

- name: Store the system identifier
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: primacy_has_secrets_manager

# PostgreSQL has failed to archive until now, and may pause for a minute before it works off the backlog.
- name: Continue the backups with the old version
  primacy.primacy.long_work:
    name: primacy-backup
    argv: [failover-backup, --after-upgrade]
    user: postgres
  register: upgrade__continued
  until: upgrade__continued is succeeded
  retries: 3
  delay: 10
  when: upgrade__is_primary and upgrade__went_back and upgrade__node.has_backups

- name: Continue a standby cluster's backups with the writer's version
  ansible.builtin.command: runuser -u postgres -- failover-backup --after-copy
  register: upgrade__followed
  changed_when: "'stanza-upgraded' in upgrade__followed.stdout ~ upgrade__followed.stderr"
  when: upgrade__is_primary and upgrade__follows and upgrade__node.has_backups

- name: Retry a failed step now # noqa: command-instead-of-module
  ansible.builtin.shell: >-
    [ "$(systemctl show -P SubState failover-upgrade-finish)" != auto-restart ] || systemctl restart failover-upgrade-finish
  changed_when: false
  failed_when: false

# A primary without a plan has finished in an earlier run.
- name: Wait for statistics, extensions, indexes and the full backup
  primacy.primacy.long_work:
    name: primacy-await-upgrade
    argv: ["{{ upgrade__node_program }}", upgrade, await-finish]
    joins: true
  register: upgrade__finished
  changed_when: false
  when: upgrade__is_primary and not (upgrade__went_back or upgrade__follows) and upgrade__switched.result.plan is truthy

- name: Report the stored values that the new version may compute differently
  ansible.builtin.debug:
    msg: "{{ item.message }} HINT: {{ item.hint }}"
  loop: "{{ upgrade__finished.answer.findings | default([]) }}"
  loop_control:
    label: "{{ item.check }}"

- name: Verify the installation, and restart the monitor if the switch has not
  ansible.builtin.include_role:
    name: "{{ upgrade__step[0] }}"
    tasks_from: "{{ upgrade__step[1] }}"
  loop: [[postgresql, activate], [monitor, main]]
  loop_control:
    loop_var: upgrade__step
