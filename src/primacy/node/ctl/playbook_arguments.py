"""The variables for -e that a playbook reads itself, so that no role's argument spec describes them."""

from __future__ import annotations

ARGUMENTS = {
    "backup_without_standby": (
        "`true` lets `backup.yml` restart an only node. `primacy backup enable --accept-outage` sets it."
    ),
    "change_without_standby": (
        "`true` lets `change_instance_type.yml` stop an only node. `primacy resize --accept-outage` sets it."
    ),
    "check_lock_is_optional": (
        "Whether a playbook continues if it cannot take its lock in DynamoDB. By default, only those that"
        " delete or cannot be undone stop."
    ),
    "check_may_be_skipped": (
        "`true` lets --limit, --tags and --start-at-task skip the checks of the inventory, and the lock."
    ),
    "check_may_differ": (
        "The settings, separated by commas, whose change this run does not refuse with `ChangeRefused`."
        " Each setting's entry says what then happens."
    ),
    "restart_nodes": "The nodes that `restart.yml` restarts. Default: all. `primacy restart NODE` sets it.",
    "rotate_authority": (
        "`true` makes `rotate_certificates.yml` replace the certificate authority too."
        " `primacy rotate authority` sets it."
    ),
    "rotate_clients_are_ready": (
        "`false` pauses a rotation of the authority until the clients have the new `ca.crt`, and `true`"
        " continues it."
    ),
    "shrink_confirm": (
        "The nodes that `shrink.yml` removes, as confirmation. Without it the playbook prompts."
        " `primacy shrink` sets it."
    ),
    "site_whole": "With true, site.yml also runs the parts that their receipts prove current.",
    "verify_account_confirm": (
        "`yes` lets `verify_account.yml` create its test resources without a prompt."
        " `primacy verify-account` sets it."
    ),
}
