---
argument_specs:
  look:
    short_description: Removing Primacy from a cluster
    options: &options
      remove_confirm: {type: str, description: "The cluster's name, as confirmation. Without it the playbook prompts."}
      remove_hosts:
        type: list
        elements: str
        description: "Remove only these standbys; the cluster keeps running. Empty: remove Primacy from the whole cluster."
      remove_standbys:
        type: str
        choices: [stream, stop]
        description: >-
          `stream`: the standbys keep replicating from the primary. `stop`: they are shut down permanently, and keep their data.
          With `remove_hosts`, the next `primacy apply` ends their access to the primary.
      remove_vip:
        type: str
        choices: [keep, unbind]
        description: >-
          `keep`: the primary binds all virtual IPs, including the readers', at every boot. `unbind`: it releases them. The routes are not
          changed.
      remove_backup:
        type: str
        choices: [keep, stop]
        description: >-
          `keep`: the primary continues to archive WAL and, with `primacy_backup`, to take backups. `stop`: both end. The existing archive
          is kept.
      remove_vips: {type: list, elements: str, description: "The virtual IPs."}
      remove_archive_command: {type: str, description: "archive_command after the removal."}
      remove_restore_command: {type: str, description: "restore_command after the removal."}
  standby:
    short_description: Removal from a standby
    options: *options
  primary:
    short_description: Removal from the primary
    options: *options
