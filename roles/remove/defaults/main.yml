---
# The cluster's name, as confirmation.
remove_confirm: ""
# Standbys to remove from a cluster that keeps running. Empty: the whole cluster.
remove_hosts: []
# stream: the standbys keep replicating. stop: they are shut down.
remove_standbys: stream
# keep: the primary binds the virtual IPs at every boot. unbind: it releases them.
remove_vip: keep
remove_vips: "{{ primacy_endpoints | map(attribute='vip') | unique }}"
# keep: archiving and backups continue without an agent. stop: they end.
remove_backup: keep
# The archive and restore commands, without the agent's wrapper.
remove_archive_command: "{{ primacy_backup_commands.archive | default(postgresql_archive_command | default('')) }}"
remove_restore_command: "{{ primacy_backup_commands.restore | default(postgresql_restore_command | default('')) }}"
