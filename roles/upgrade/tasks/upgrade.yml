---
- name: Create the new data directory
  ansible.builtin.command: "{{ upgrade__node_program }} upgrade prepare"
  changed_when: true

# The timer or an operator may be taking one.
- name: Take a backup
  primacy.primacy.long_work:
    name: primacy-backup
    argv: [failoverctl, backup, create, --hurry, --json]
  register: upgrade__backup
  until: upgrade__backup.error | default('') != 'BackupRuns'
  retries: 3153600 # a year
  delay: 10
  when: upgrade__node.has_backups and inventory_hostname == upgrade__plan.primary

- name: Require that the cluster is still healthy
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 60}
  when: inventory_hostname == upgrade__plan.primary

- name: End the pair as late as possible
  ansible.builtin.import_tasks: detach.yml

- name: Permit the agents to upgrade
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: permit}
  changed_when: true

# A refusal changes nothing, and its cause may pass: a standby or the archive is catching up.
- name: Order the upgrade
  primacy.primacy.long_work:
    name: primacy-upgrade
    argv: [failoverctl, upgrade, --yes, --json, --undo-after, "{{ upgrade__limit_s }}"]
  register: upgrade__ordered
  failed_when: false
  until: upgrade__ordered.error | default('') != 'UpgradeRefused' or upgrade__ordered.attempts | default(0) >= 10
  retries: 10
  delay: 5
  vars:
    upgrade__limit_s: "{{ [[300, 3 * (upgrade__checked.stdout | from_json).expected_downtime_s] | max, 86400] | min }}"
  when: inventory_hostname == upgrade__plan.primary

- name: Check that the agents have upgraded
  ansible.builtin.assert:
    that: upgrade__ordered.rc | default(1) == 0
    quiet: true
    fail_msg: >-
      {{ upgrade__ordered.msg | default('') }} The agents complete or undo the upgrade by themselves; `primacy status` shows which version
      serves. Repeat the command to continue, or to start over.
  when: inventory_hostname == upgrade__plan.primary
