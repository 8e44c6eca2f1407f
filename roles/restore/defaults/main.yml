---
# The primacy_cluster name of the cluster whose backups are restored.
restore_cluster: ""
restore_generation: 0
# Set at most one of the next five. With none, recovery runs to the end of the archive.
restore_to: ""
restore_to_name: ""
restore_to_xid: ""
restore_to_lsn: ""
restore_snapshot: ""
restore_timeline: ""
restore_base_backup: ""
restore_allow_invalid_databases: false
restore_masking: {}
restore_bucket: ""
restore_as_of: ""
restore_kms_key: "{{ primacy_backup_kms_key }}"
