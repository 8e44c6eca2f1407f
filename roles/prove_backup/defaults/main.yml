---
# The target time, such as 2026-12-24 16:05:00; UTC unless a zone is given. Empty: a random time.
prove_backup_to: ""
prove_backup_instance_type: "{{ primacy_instance_types.db }}"
# Large enough for a full data volume and the operating system.
prove_backup_volume_gib: "{{ [primacy_data_volume_gib | int, prove_backup__largest.result | default(0) | int] | max + 16 }}"
# Data that has not been read within this time is skipped.
prove_backup_read_limit_min: 60
# The instance terminates itself after this time, even if the controller is gone. An awaited restore that advances postpones that.
prove_backup_limit_h: 24
