"""site.yml neither takes over nor formats data that a host already has, unless the inventory names it."""

from __future__ import annotations

import pytest
from tests.support.plays import Play

pytestmark = pytest.mark.guard

DATA = {"path": "/data", "system_identifier": "7001"}
SERVER = {"data_dir": "/data", "pid": 1, "unit": "postgresql.service"}
EMPTY = {"data": None, "servers": [], "agent": False, "has_unfinished_restore": False, "problems": []}
ADOPTABLE = {"data": DATA, "run": SERVER, "hba": [], "hba_restrictions": [], "md5_roles": []}


def adopt(secrets, inspected, tasks_from="main", **extra):
    modules = {"inspect_server": {"result": EMPTY | inspected}, "command": {"stdout": ""}}
    play = Play({"db": ["db1"]}, {"primacy_secrets_dir": str(secrets)}, modules, extra=extra)
    return play.run_role("adopt", tasks_from, "db")


@pytest.mark.parametrize(
    ("inspected", "named", "error"),
    [
        ({}, "", ""),
        ({"data": DATA}, "", "DataDirectoryExists"),
        ({"servers": [SERVER]}, "", "DataDirectoryExists"),
        (ADOPTABLE, "db2", "DataDirectoryExists"),
        (ADOPTABLE | {"agent": True}, "", ""),
        (ADOPTABLE | {"agent": True}, "db1", ""),
        (ADOPTABLE | {"has_unfinished_restore": True}, "db1", "RestoreUnfinished"),
        (ADOPTABLE | {"problems": [{"what": "", "remedy": ""}]}, "db1", "AdoptionRefused"),
    ],
)
def test_an_existing_server_is_left_alone(tmp_path, inspected, named, error):
    play = adopt(tmp_path, inspected, postgresql_adopt_host=named)

    assert (play.error, play.called("copy", "systemd_service")) == (error, [])


@pytest.mark.parametrize(
    ("inventory", "error"), [({}, "AdoptionRefused"), ({"postgresql_hba_entries": []}, "")]
)
def test_an_adoption_ends_no_restriction_of_access_unasked(tmp_path, inventory, error):
    restricted = EMPTY | ADOPTABLE | {"hba_restrictions": ["host all billing all reject"]}
    modules = {"inspect_server": {"result": restricted}, "command": {"stdout": ""}}
    settings = {"primacy_secrets_dir": str(tmp_path), "postgresql_adopt_host": "db1"}

    play = Play({"db": ["db1"]}, settings, modules, host_variables={"db1": inventory})
    play.run_role("adopt", "main", "db")

    assert (play.error, bool(play.called("systemd_service"))) == (error, not error)


def test_a_copy_whose_masking_has_not_finished_is_not_started(tmp_path):
    assert (
        adopt(tmp_path, {"has_unfinished_restore": True}, primacy_copy_of="live").error == "RestoreUnfinished"
    )


@pytest.mark.parametrize(("begun", "error"), [("7001", ""), ("7002", "AnotherAdoptionBegan")])
def test_an_adoption_continues_only_with_the_same_data(tmp_path, begun, error):
    (tmp_path / "adopting").write_text(begun)

    play = adopt(tmp_path, ADOPTABLE, postgresql_adopt_host="db1")

    stopped = [call.arg("name") for call in play.called("systemd_service")]
    assert (play.error, stopped) == (error, [] if error else ["postgresql.service"])


@pytest.mark.parametrize(
    ("records", "case", "is_moved"),
    [
        (["adopting"], {}, True),
        ([], {}, False),
        (["adopting", "system-identifier"], {}, False),
        (["adopting"], {"postgresql_adopt_host": "db2"}, False),
        (["adopting"], {"postgresql_adopt_data_dir": True}, False),
        (["adopting"], {"ansible_check_mode": True}, False),
    ],
)
def test_data_is_moved_only_during_its_adoption(tmp_path, records, case, is_moved):
    for record in records:
        (tmp_path / record).write_text("7001")
    named = {"postgresql_adopt_host": "db1", "postgresql_adopt_data_dir": "/data"}

    assert bool(adopt(tmp_path, {}, "place", **named | case).called("script")) == is_moved


def test_a_dry_run_stops_no_server(tmp_path):
    play = adopt(tmp_path, ADOPTABLE, postgresql_adopt_host="db1", ansible_check_mode=True)

    assert (play.error, play.called("systemd_service", "command", "copy")) == ("", [])


@pytest.mark.parametrize(("mounted", "is_offered"), [("/dev/data", False), ("/dev/data2", True)])
def test_only_the_data_volume_is_formatted_and_never_by_force(mounted, is_offered):
    variables = {
        "postgresql_data_device": "/dev/data",
        "host_base__live": {"result": {"found": {"ext4": [mounted]}}},
    }

    play = Play({"db": ["db1"]}, variables, {}).run_role("postgresql", "volume", "db")

    assert [call.args for call in play.called("filesystem")] == [
        {"dev": "/dev/data", "fstype": "ext4"}
    ] * is_offered
