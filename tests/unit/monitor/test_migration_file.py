"""The monitor tells a cluster without a migration from one whose service has stopped."""

from primacy.node.monitor.alerts import migration


def test_only_an_enabled_service_without_its_directory_counts_as_stopped(tmp_path):
    status, enabled = tmp_path / "run/status.json", tmp_path / "unit"
    assert migration.read(status, enabled) == {}

    enabled.symlink_to("elsewhere")
    assert migration.read(status, enabled) == {"stopped": True}

    status.parent.mkdir()  # as on a standby
    assert migration.read(status, enabled) == {}

    status.write_text('{"at": 1}')
    assert migration.read(status, enabled) == {"at": 1}
