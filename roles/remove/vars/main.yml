---
remove__partition: "{{ primacy_cluster }}{{ '' if primacy_generation | default(1) == 1 else '#' ~ primacy_generation }}"
remove__stanza: "{{ remove__partition | replace('#', '-g') }}"
remove__hosts: "{{ remove_hosts | primacy.primacy.names }}"
remove__removed: "{{ remove__store.result.removed }}"
remove__holder: "{{ remove__store.result.holder }}"
remove__node: "{{ remove__inspection.stdout | from_json }}"
# By host, the output of files/inspect.sh.
remove__seen: >-
  {{ dict(ansible_play_hosts_all | zip(ansible_play_hosts_all | map('extract', hostvars, ['remove__inspection', 'stdout'])
  | map('from_json'))) }}
remove__writers: "{{ remove__seen | dict2items | selectattr('value.server', 'equalto', 'primary') | map(attribute='key') | list }}"
remove__primary: "{{ remove__removed or remove__holder }}"
remove__with_agent: "{{ remove__seen | dict2items | selectattr('value.agent') | map(attribute='key') | list }}"
# A standby removed from a running cluster must not write to that cluster's archive. If it were promoted manually, its WAL file names
# would collide with those of the next primary, which the archive would then reject.
remove__archives: "{{ remove_hosts | length == 0 and remove_backup == 'keep' }}"
remove__archive_command: "{{ remove_archive_command if remove__archives else '' }}"
remove__backup: >-
  {{ {'stanza': remove__stanza, 'port': postgresql_port | int, 'window': primacy_backup_window,
  'options': {} | primacy.primacy.session_options}
  if remove__archives and primacy_backup | bool else {} }}
