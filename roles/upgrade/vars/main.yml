---
upgrade__version: "{{ postgresql_version | int }}"
upgrade__data_mount: "{{ postgresql_data_mount }}"
upgrade__data_dir: "{{ postgresql_data_dir | regex_replace('/+$', '') }}"
upgrade__folder: /var/lib/failover-agent/upgrade
upgrade__staged: "{{ upgrade__folder }}/files"
upgrade__program: /opt/failover-agent/switch_version # .py, and its modules in .d
upgrade__node_program: /opt/failover-agent/current/venv/bin/primacy-node
upgrade__plan: "{{ hostvars['localhost'].upgrade_plan }}"
upgrade__node: "{{ upgrade__inspection.result }}"
# The nodes that run the inventory's version at the end of this run.
upgrade__serving: "{{ ansible_play_hosts_all | difference([] if upgrade__plan.step in ['join', 'go_back'] else [upgrade__plan.held]) }}"
upgrade__healthy: "{{ failover_agent__waited.result }}"
upgrade__is_primary: "{{ inventory_hostname == upgrade__healthy.holder }}"
upgrade__follows: "{{ upgrade_pair_part == 'standby' }}"
upgrade__went_back: "{{ upgrade__switched.result.plan.goes_back | default(false) }}"
upgrade__packages: >-
  {{ ['postgresql-' ~ upgrade__version, 'postgresql-client-' ~ upgrade__version]
  + (primacy_audit_packages + primacy_extension_packages + postgresql_extension_packages | default([], true)
  if inventory_hostname in groups['db'] else []) }}
upgrade__release: "{{ failover_agent__built.result.release }}"
upgrade__request:
  cluster: "{{ primacy_cluster }}"
  version: "{{ upgrade__version }}"
  data_dir: "{{ upgrade__data_dir }}"
  data_mount: "{{ upgrade__data_mount }}"
  members: "{{ groups['db'] }}"
  release: "{{ upgrade__release }}"
  backup: "{{ primacy_backup | bool }}"
  extension_packages: "{{ postgresql_extension_packages | default([], true) }}"
  check_only: "{{ upgrade_check_only | bool or ansible_check_mode }}"
  without_backup: "{{ upgrade_without_backup | bool }}"
  hold_back: "{{ upgrade_hold_back }}"
  join: "{{ upgrade_join }}"
  go_back: "{{ upgrade_go_back }}"
  remove_old: "{{ upgrade_remove_old | bool }}"
  pair_part: "{{ upgrade_pair_part }}"
  pair_copies: "{{ upgrade_pair_copies | string }}"
  discard_standby: "{{ upgrade_discard_standby | bool }}"
upgrade__plan_fields:
  hold_back: "{{ upgrade__plan.step == 'upgrade' and inventory_hostname == upgrade__plan.held }}"
  allow_reindex: "{{ upgrade_allow_reindex | bool }}"
  pinned_extensions: "{{ postgresql_extensions | default([], true) | selectattr('version', 'defined') | selectattr('version') | list }}"
  joins: "{{ upgrade__plan.step == 'join' }}"
  goes_back: "{{ upgrade__plan.step == 'go_back' }}"
  is_fallback: "{{ upgrade__plan.step == 'go_back' and inventory_hostname == upgrade__plan.held }}"
upgrade__units: /etc/systemd/system
upgrade__files:
  - path: /opt/failover-agent/start-monitor.sh
    content: "{{ lookup('ansible.builtin.file', 'start-monitor.sh') }}\n"
  - path: "{{ upgrade__units }}/failover-upgrade.service"
    content: "{{ lookup('primacy.primacy.template', 'failover-upgrade.service.j2') }}"
  - path: "{{ upgrade__units }}/failover-upgrade-boot.service"
    content: "{{ lookup('primacy.primacy.template', 'failover-upgrade.service.j2', template_vars={'upgrade__at_boot': true}) }}"
  - path: "{{ upgrade__units }}/failover-upgrade-finish.service"
    content: "{{ lookup('primacy.primacy.template', 'failover-upgrade-finish.service.j2') }}"
  - path: "{{ upgrade__units }}/multi-user.target.wants/failover-upgrade-boot.service"
    link: "{{ upgrade__units }}/failover-upgrade-boot.service"
  - path: "{{ upgrade__units }}/multi-user.target.wants/failover-upgrade-finish.service"
    link: "{{ upgrade__units }}/failover-upgrade-finish.service"
