"""Which steps upgrade_postgresql.yml takes on which node, and which of them a failure prevents."""

from __future__ import annotations

import json

import pytest
import yaml
from tests.support.plays import ROOT, Play
from tests.unit.inventory.test_upgrade_plan import DOWN, HELD, following, node, three

pytestmark = pytest.mark.guard

NODES = ["db1", "db2", "db3"]
GROUPS = {"db": NODES, "up": NODES}
OTHER_ROLES = ("failover_agent", "postgresql", "monitor", "backup", "pgbouncer", "host_base")
VARIABLES = {
    "postgresql_version": 18,
    "postgresql_data_mount": "/srv/postgresql",
    "primacy_backup": True,
    "primacy_has_secrets_manager": False,
    "failover_agent__built": {"result": {"release": "now"}},
    "failover_agent__waited": {"result": {"holder": "db1"}},
}
# A part of each command that changes or protects data.
COMMANDS = {
    "check": "upgrade check",
    "back up": "backup create",
    "detach": "region detach",
    "upgrade": "failoverctl upgrade",
    "store roles": "carry-over store",
    "write lease": "primacy-node go-back",
    "await finish": "await-finish",
    "compare": "failoverctl verify",
}
HARMLESS = {"await health", "check"}
GO_BACK = {"postgresql_version": 17, "upgrade_go_back": "shop"}
COPY = {"upgrade_pair_part": "standby", "upgrade_pair_copies": "new"}
REMOVE_OLD = {"upgrade_remove_old": True}
CHECK_ONLY = {"upgrade_check_only": True}
JOIN = {"upgrade_join": "db3"}


def step_of(call):
    """Return the name of a step that matters here, or None."""
    if call.name == "switch_version":
        step = call.arg("arguments", "step")
        return step if step not in ("inspect", "begin", "plan") else None
    if call.name in ("command", "shell", "long_work"):
        words = " ".join(map(str, call.arg("argv"))) if "argv" in call.args else str(call.args)
        return next((step for step, part in COMMANDS.items() if part in words), None)
    return {"failover_agent/wait_healthy": "await health", "apt": "remove packages"}.get(call.name)


class Run:
    """The playbook on nodes that report `nodes`. The command `failing` fails."""

    def __init__(self, nodes, failing="", **settings):
        self._nodes = nodes
        self._failing = failing
        self._variables = VARIABLES | settings
        self._variables["postgresql_data_dir"] = "/srv/postgresql/{postgresql_version}/main".format(
            **self._variables
        )
        self._inspected = set()
        modules = dict.fromkeys(("command", "shell", "long_work"), self._command)
        modules["switch_version"] = self._switch_version

        self.play = Play(GROUPS, self._variables, modules, skipped_roles=OTHER_ROLES)
        self.play.run_playbook("upgrade_postgresql.yml")

        self.steps = {}  # with their hosts, in the order in which they first ran
        for call in self.play.calls:
            if (step := step_of(call)) and call.host not in self.steps.setdefault(step, []):
                self.steps[step].append(call.host)

    def arguments(self, step, *path):
        calls = [call for call in self.play.called("switch_version") if call.arg("arguments", "step") == step]
        return [call.arg("arguments", *path) for call in calls]

    def _switch_version(self, call):
        if call.arg("arguments", "step") != "inspect":
            return {"result": {"versions": [17]}}
        node = self._nodes[call.host] | {"busy": False}
        if call.host in self._inspected:  # after the switch
            node["version"] = self._variables["postgresql_version"]
        self._inspected.add(call.host)
        return {"result": node}

    def _command(self, call):
        fails = step_of(call) == self._failing
        answer = {"changed": True, "findings": [], "expected_downtime_s": 9}
        if fails:
            answer = {"error": "Failed", "message": "as planned", "remedy": ""}
        output = {"stdout": json.dumps(answer), "stderr": "", "stderr_lines": []}
        return {"rc": int(fails), "answer": answer} | output


def test_an_upgrade_follows_a_backup_and_the_standbys_are_compared_before_the_end():
    nodes = three(status={"holder": "db1", "partner": {"state": "writer"}})

    run = Run(nodes, upgrade_pair_part="writer", upgrade_hold_back="db3")

    assert list(run.steps.items()) == [
        ("await health", NODES),
        ("check", NODES),
        ("back up", ["db1"]),
        ("detach", ["db1"]),
        ("permit", NODES),
        ("upgrade", ["db1"]),
        ("compare", ["db1"]),
        ("end", ["db1", "db2"]),
    ]
    assert run.arguments("plan", "fields", "hold_back") == [False, False, True]


@pytest.mark.parametrize(
    ("nodes", "settings"),
    [
        pytest.param(three(), CHECK_ONLY, id="upgrade"),
        pytest.param(HELD, GO_BACK | CHECK_ONLY, id="go back"),
        pytest.param(HELD, JOIN | REMOVE_OLD | {"ansible_check_mode": True}, id="join"),
        pytest.param(following(), COPY | CHECK_ONLY, id="copy"),
    ],
)
def test_a_check_takes_no_step(nodes, settings):
    run = Run(nodes, **settings)

    assert (run.steps.keys() - HARMLESS, run.play.error) == (set(), "")


def test_a_check_that_passes_reports_the_expected_downtime():
    run = Run(three(), **CHECK_ONLY)

    assert run.play.error == ""
    assert ["about 9 s" in call.arg("msg") for call in run.play.called("debug")] == [True] * 3


def test_staging_installs_every_file_that_the_last_unit_runs():
    entries = Run(three(), postgresql_port=5432, **CHECK_ONLY).play.called("file_set")[0].arg("entries")

    files = {entry["path"]: entry.get("content") for entry in entries}
    script = "/opt/failover-agent/start-monitor.sh"
    assert script in files["/etc/systemd/system/failover-upgrade-finish.service"]
    assert "failover-monitor.service" in files[script]


@pytest.mark.parametrize(
    ("nodes", "settings", "error"),
    [
        (HELD, REMOVE_OLD, "StandbyHeldBack"),
        (HELD, GO_BACK | {"upgrade_go_back": "another"}, "NotConfirmed"),
        (three(has_backups=False), {"primacy_backup": False}, "NoFallback"),
        (following(has_room=False), COPY, "NoRoomForClone"),
    ],
)
def test_a_refused_plan_takes_no_step(nodes, settings, error):
    run = Run(nodes, **settings)

    assert (run.steps, run.play.error) == ({}, error)


@pytest.mark.parametrize(
    ("nodes", "settings", "failing"),
    [
        *(
            (three(), {"upgrade_pair_part": "writer"}, step)
            for step in ("check", "back up", "detach", "upgrade")
        ),
        *((HELD, GO_BACK, step) for step in ("store roles", "write lease")),
        *((HELD, JOIN | REMOVE_OLD, step) for step in ("await finish", "compare")),
        (following(), COPY, "write lease"),
    ],
)
def test_no_step_follows_a_failure(nodes, settings, failing):
    run = Run(nodes, failing, **settings)

    assert (list(run.steps)[-1], bool(run.play.error)) == (failing, True)


def test_the_old_version_is_removed_only_on_request_and_from_a_healthy_cluster():
    assert Run(three(18)).steps == {}

    run = Run(three(18), **REMOVE_OLD)

    assert list(run.steps) == ["await health", "remove_old", "remove packages"]
    assert run.play.called("apt")[0].arg("name") == ["postgresql-17", "postgresql-client-17"]


def test_only_the_standby_that_is_held_back_joins_and_only_on_request():
    assert {host for hosts in Run(HELD).steps.values() for host in hosts} == {"db1", "db2"}
    assert Run(HELD, **JOIN).steps["permit"] == ["db3"]


def test_going_back_changes_the_lease_after_all_have_stopped_and_before_data_is_set_aside():
    run = Run(HELD, **GO_BACK)

    assert list(run.steps.items())[:5] == [
        ("stop", NODES),
        ("store roles", ["db3"]),
        ("drop_slots", NODES),
        ("write lease", ["db3"]),
        ("go_back", NODES),
    ]
    assert run.arguments("plan", "fields", "is_fallback") == [False, False, True]


def test_a_repeated_run_does_not_stop_the_standby_that_has_become_the_primary():
    stopped = {name: node(18, plan=DOWN, status={}) for name in ("db1", "db2")}
    serving = node(17, plan=DOWN | {"is_fallback": True}, status={"holder": "db3"})

    assert Run(stopped | {"db3": serving}, **GO_BACK).steps["stop"] == ["db1", "db2"]


@pytest.mark.parametrize("discard", [False, True])
def test_a_standby_cluster_sets_its_data_aside_last_and_deletes_it_only_on_request(discard):
    run = Run(following(), **COPY, **REMOVE_OLD, upgrade_discard_standby=discard)

    assert list(run.steps.items()) == [("stop", NODES), ("write lease", ["db1"]), ("start_over", NODES)]
    assert (
        run.arguments("start_over") == [{"step": "start_over", "identifier": "new", "discard": discard}] * 3
    )


def test_no_output_shows_the_roles_passwords():
    tasks = yaml.safe_load((ROOT / "roles/upgrade/tasks/go_back.yml").read_text())

    assert [task.get("no_log") for task in tasks if "carry-over" in str(task)] == [True, True]


@pytest.mark.parametrize(("is_next", "error"), [(False, "GenerationRefused"), (True, "")])
def test_no_generation_is_launched_in_the_place_of_the_current_one(is_next, error):
    play = Play(GROUPS, {}, {}, extra={"primacy_builds_next_generation": is_next})

    assert play.run_playbook("internal/generation_launch.yml").error == error


@pytest.mark.parametrize(
    ("archive_command", "error"), [("", ""), ("cp %p /wal/%f", "GenerationRefused")], ids=["none", "shared"]
)
def test_no_generation_is_accepted_that_would_overwrite_the_current_ones_archive(archive_command, error):
    variables = VARIABLES | {
        "generation_number": 2,
        "generation_version": 18,
        "provision_image_name": "ours-*",
        "postgresql_wal_level": "logical",
        "postgresql_archive_command": archive_command,
        "primacy_node_hosts": NODES,
        "primacy_surplus": [],
        "ec2_tags": {},
        "ansible_inventory_sources": [],
    }

    assert Play(GROUPS, variables, {}).run_playbook("internal/generation_check.yml").error == error
