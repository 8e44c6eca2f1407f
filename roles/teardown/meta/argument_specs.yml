---
argument_specs:
  main:
    short_description: Teardown
    options:
      teardown_named_ids: {type: list, elements: str, description: "Existing subnets and route tables, which are kept."}
      teardown_virtual_ips: {type: list, elements: str, description: "Virtual IPs whose routes the agents created."}
      teardown_confirm: {type: str, description: "The cluster's name, as confirmation. Without it the playbook prompts."}
      teardown_data_volumes: {type: list, elements: str, description: "IDs of the data volumes to delete. All others are kept."}
      teardown_cut_egress: {type: bool, description: "Terminate the NAT instances even if other hosts have their egress through them."}
      teardown_ends_pair: {type: bool, description: "Set by `primacy teardown --partner`."}
      teardown_logs: {type: bool, description: "Also delete the logs in CloudWatch. Otherwise they stay until they expire."}
      teardown_secrets: {type: bool, description: "Also delete the secrets in Secrets Manager, if no data volume is kept."}
      teardown_backup: {type: bool, description: "True if the backup bucket was created with the cluster. It is deleted if empty."}
      teardown_final_snapshot:
        type: bool
        description: >-
          Take a final named backup before anything is deleted. Defaults to `primacy_backup`. `false`: keep only the existing backups.
      teardown_snapshot_within_s: {type: int, description: "Time limit for the final backup, in seconds. 0: it ends only if it stalls."}
