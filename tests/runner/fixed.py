"""The fixed content of `./run test`, and its budget on two cores.

It runs the linters, the unit tests and the simulation, and the tests that are listed here, but never a test
that is marked `slow` or `playbook`. Everything else runs with its feature. To add something, take out as much
CPU time elsewhere: .cache/tests/times.jsonl has the figures.
"""

BUDGET_S = 16 * 60  # from a fresh clone, with a new venv and host image
QUICK_BUDGET_S = 6 * 60

# Patterns below tests/unit. These cost the most CPU time of the unit tests that do not guard a failover.
UNITS_LEFT_OUT = """
backup/test_named.py
ctl/test_wait_command.py
ec2_lab/test_api_*.py
ec2_lab/test_s3.py
errors/test_each_permission.py
errors/test_error_cloud.py
growth/test_autoscaler.py
growth/test_reader_*.py
growth/test_replica_decision.py
growth/test_replica_members.py
inventory/test_unread.py
migrate/test_pair.py
monitor/test_cloudwatch*.py
monitor/test_events_sns.py
monitor/test_planned_changes.py
monitor/test_primary_history.py
monitor/test_saved_decisions.py
partner/test_other_vpcs.py
partner/test_pairing.py
partner/test_partner_resources.py
rehearsal/test_frozen*.py
restore/test_planner_model.py
roles/test_authority.py
roles/test_certify_nodes.py
roles/test_connect_endpoint.py
roles/test_connection.py
roles/test_forget_cluster.py
roles/test_typed_inventories.py
runner/test_resume.py
runner/test_second_try.py
runtime/commands/test_drain.py
runtime/commands/test_mode_switch.py
runtime/commands/test_pausing.py
runtime/commands/test_reinit.py
runtime/commands/test_switchover_check.py
runtime/commands/test_turn.py
runtime/lease/test_another_profile.py
runtime/lease/test_planned_restart.py
runtime/pacemaker/test_pacemaker_requests.py
runtime/test_backup_copies.py
runtime/test_egress.py
runtime/test_endpoint_router.py
runtime/test_restoring*.py
runtime/test_role_maintenance.py
runtime/test_slots_kept.py
runtime/test_upgrading.py
secrets/test_applications.py
secrets/test_remains.py
secrets/test_working_copy.py
verify/test_verify_marks.py
"""

# Below tests/contract. These guard against two writers, lost commits and restores to the wrong point.
CONTRACTS = """
failover/test_block_peer.py
failover/test_gate.py
failover/test_gate_port.py
failover/test_killed_starts.py
failover/test_lease_store.py
failover/test_state_files.py
fencing/test_fence.py
pooling/test_pool_watch.py
replication/test_synchronous.py
restore/test_wal_records.py
"""

BUILD = "tests/lab/provisioning/test_build.py"  # the one cluster, by plain site.yml
# Below tests/lab. These run in this order on one copy of it. The restore changes the cluster, so it is last.
ON_THE_CLUSTER = """
provisioning/test_built_cluster.py
provisioning/test_molecule.py
failover/test_takeover.py::test_after_a_power_loss_the_standby_takes_over_and_the_old_primary_comes_back
failover/test_takeover.py::test_a_switchover_loses_nothing_and_needs_no_rewind
failover/test_deposed.py::test_a_deposed_primary_acknowledges_nothing_once_its_lease_ended[cut_off]
pooling/test_pooling.py
backup/test_backups.py
nat/test_nat_failover.py::test_another_nat_instance_takes_the_routes_of_a_dead_one_and_the_primary_stays
restore/test_in_place.py::test_all_nodes_go_back_to_a_time
"""


def below(directory: str, lines: str) -> list[str]:
    return [f"{directory}/{line}" for line in lines.split()]
