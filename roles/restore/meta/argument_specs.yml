---
argument_specs:
  main:
    short_description: Restore into a new cluster
    options: &options
      restore_cluster: {type: str, description: "The cluster whose backups are restored."}
      restore_generation:
        type: int
        description: "The generation whose backups are restored. 0: the one that had the clients at the target time."
      restore_to: {type: raw, description: "Target time, such as 2026-12-24T16:05:00Z (UTC by default). Empty: the end of the archive."}
      restore_to_name: {type: raw, description: "Instead of a time: a name given to pg_create_restore_point()."}
      restore_to_xid: {type: raw, description: "Instead of a time: the last transaction to restore."}
      restore_to_lsn: {type: str, description: "Instead of a time: the WAL location before which everything is restored."}
      restore_snapshot: {type: raw, description: "Instead of a time: a named backup."}
      restore_timeline: {type: raw, description: "The timeline of the target. Empty: the current one."}
      restore_base_backup: {type: str, description: "Label of the base backup to start from. Empty: the newest suitable one."}
      restore_allow_invalid_databases: {type: bool, description: "Accept databases that were being dropped at the target."}
      restore_masking:
        {type: dict, description: "By database, a SQL script that runs before clients are admitted. Paths are relative to the inventory."}
      restore_bucket:
        {type: str, description: "The bucket with the backups, in any region. Empty: the one that Primacy created in this region."}
      restore_as_of:
        {type: raw, description: "Read the bucket as it was at this time, before backups were deleted or overwritten. Empty: as it is."}
      restore_kms_key:
        {type: str, description: "ARN of the KMS key of these backups. Default: `primacy_backup_kms_key`. Empty: S3-managed keys."}
  data:
    short_description: Data restore without a cluster
    options: *options
  look:
    short_description: Restore preview
    options: *options
  plan:
    short_description: Restore plan
    options: *options
  rights:
    short_description: Read access to the backups
    options: *options
  tidy:
    short_description: Cleanup after a restore
    options: *options
