---
argument_specs:
  begin:
    short_description: Restore tests
    options: &options
      prove_backup_to: {type: str, description: "Target time, such as 2026-12-24 16:05:00 (UTC by default). Empty: a random time."}
      prove_backup_instance_type: {type: str, description: "Type of the test instance."}
      prove_backup_volume_gib: {type: int, description: "Size of the test instance's volume, in GiB."}
      prove_backup_read_limit_min: {type: int, description: "Time limit for reading the restored data, in minutes."}
      prove_backup_limit_h:
        type: int
        description: Hours after which the test instance terminates itself. They start again while an awaited restore advances.
  machine:
    short_description: Launch of the test instance
    options: *options
  restore:
    short_description: Restore on the test instance
    options: *options
  launch:
    short_description: Launch of a temporary instance
    options: *options
  extract:
    short_description: Setup of the instance of `primacy extract`
    options: *options
  end:
    short_description: Termination of the test instance
    options: *options
  judge:
    short_description: Result of the restore test
    options: *options
