"""The roles call few modules on a built node, and leave out only what the host is known not to need."""

import pytest
from tests.support.plays import Play

UNITS = "/etc/systemd/system"
FOUND = {
    "packages": "postgresql-17 postgresql-client-17 python3-psycopg",
    "held": "postgresql-17 postgresql-client-17 postgresql-common",
    "ext4": "/dev/data",
    "paths": f"{UNITS}/srv-postgresql.mount {UNITS}/failover-agent.service",
}
VARIABLES = {
    "postgresql_version": 17,
    "postgresql_data_device": "/dev/data",
    "primacy_data_volume_id": "vol-1",
    "primacy_controller": "localhost",
    "primacy_has_aws_s3": False,
    "primacy_audit_packages": [],
    "primacy_extension_packages": [],
    "primacy_rotated_roles": [],
}
MODULES = {"try_server": {"result": []}, "file_set": {"changed_paths": []}, "grow_filesystem": {}}


def run(role="postgresql", variables=None, **found):
    live = {"result": {"found": {kind: names.split() for kind, names in (FOUND | found).items()}}}
    hosts = {"db1": {"host_base__live": live}, "localhost": {"check_unknown_settings": []}}
    play = Play(
        {"db": ["db1"]},
        VARIABLES | (variables or {}),
        MODULES,
        extra={"postgresql__files": {}},
        host_variables=hosts,
        skipped_roles=["unit_set"],
    )
    return play.run_role(role, hosts="db")


def on_the_host(play):
    assert play.error == ""
    return [call.name for call in play.calls if call.name not in ("set_fact", "assert", "meta")]


def test_an_unchanged_node_costs_six_modules():
    expected = ["install_library", "file_set", "file_set", "try_server", "file_set", "activate_settings"]

    assert on_the_host(run()) == expected


@pytest.mark.parametrize(("role", "expected"), [("storage", ["grow_filesystem"]), ("rotation", [])])
def test_a_feature_that_is_off_costs_no_module(role, expected):
    assert on_the_host(run(role)) == expected


@pytest.mark.parametrize(
    ("role", "path"),
    [
        ("postgresql", "/etc/primacy/postgres.keytab"),
        ("postgresql", "/etc/primacy/ldap-ca.crt"),
        ("postgresql", f"{UNITS}/primacy-ldap-sync.timer"),
        ("postgresql", f"{UNITS}/failover-sizing.timer"),
        ("storage", f"{UNITS}/failover-storage-boot.service"),
        ("rotation", "/etc/primacy/rotation.json"),
    ],
)
def test_a_feature_that_was_turned_off_is_removed(role, path):
    assert len(on_the_host(run(role, paths=f"{FOUND['paths']} {path}"))) == len(on_the_host(run(role))) + 1


@pytest.mark.parametrize(
    ("found", "module"),
    [
        ({"packages": "postgresql-17"}, "apt"),
        ({"held": "postgresql-17"}, "command"),
        ({"ext4": "/dev/other"}, "filesystem"),
        ({"paths": f"{UNITS}/srv-postgresql.mount"}, "systemd_service"),  # as after an interrupted first run
    ],
)
def test_a_node_gets_what_it_lacks(found, module):
    assert module in on_the_host(run(**found))


@pytest.mark.guard
def test_a_node_without_a_data_volume_is_left_alone():
    play = run(variables={"primacy_data_volume_id": ""})

    assert (play.error, play.called("file_set")) == ("DataVolumeMissing", [])
