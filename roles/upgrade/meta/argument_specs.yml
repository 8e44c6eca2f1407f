---
argument_specs:
  look:
    short_description: A major upgrade of PostgreSQL
    options:
      upgrade_check_only: {type: bool, description: "Only install the new version, run the checks and estimate the downtime."}
      upgrade_without_backup: {type: bool, description: "Upgrade a cluster that has neither backups nor a standby that is held back."}
      upgrade_allow_reindex: {type: bool, description: "Accept another ICU, whose indexes are checked and rebuilt in the downtime."}
      upgrade_hold_back: {type: str, description: "A standby that stays on the old version, stopped, as a fallback."}
      upgrade_join: {type: str, description: "The standby that was held back, to clone it from the upgraded primary."}
      upgrade_go_back:
        type: str
        description: >-
          The cluster's name, to return to the standby that was held back. The database stops meanwhile, and every write since the
          upgrade is lost.
      upgrade_restore_roles:
        type: bool
        description: >-
          With `upgrade_go_back`, roll roles and passwords back too. Required if no upgraded server answers. Run `primacy upgrade-agent`
          before the upgrade.
      upgrade_remove_old: {type: bool, description: "After an upgrade, delete the old data directories and packages from the nodes."}
      upgrade_verify_max_rate: {type: int, description: "MiB per second at which each node reads its data for `verify`; 0 is no limit."}
      upgrade_discard_standby: {type: bool, description: "Let a standby cluster's node delete its data if it has no room for a new copy."}
      upgrade_pair_part: {type: str, description: "Set by `primacy upgrade`: `writer` or `standby`."}
      upgrade_pair_copies: {type: str, description: "Set by `primacy upgrade`: the system identifier that a standby cluster is to copy."}
