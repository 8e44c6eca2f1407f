"""The node's programs read what a later release has written, so that a node can go back to this one."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from primacy.node.backup import settings as backup
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore.new_cluster import Request
from primacy.node.backup.storage import LocalStorage
from primacy.node.iam_login import settings as iam_login
from primacy.node.monitor.alerts import backups as monitor
from primacy.node.rotation import settings as rotation
from primacy.node.storage import settings as storage
from primacy.node.upgrade import target
from primacy_base.common import records

NEW = {"added_later": {"with": [1]}}
ROTATION = {
    "roles": [{"name": "app", "logins": ["a", "b"], "secret": "s", "rotate_days": 7, **NEW}],
    "endpoints": [{"name": "primary", "host": "db", "port": 7, **NEW}],
    "region": "r",
    "standbys": [],
}
STORAGE = {"node": "db1", "volumes": {}, "device": "d", "mount": "m", "max_gib": 7, "region": "r"}
REQUEST = {"bin_dir": "b", "data_dir": "d", "config": "c", "cluster": "c", "target": {"xid": 7}}
UPGRADE = {"from_version": "7", "to_version": "18", "bin_dir": "b", "data_dir": "d"}


def last_verification(path: Path):
    return Repository(backup.Settings("c", 1), (LocalStorage(), path.parents[2])).checks().read


# The file, its content, and how its program reads the value 7 from it.
FILES = [
    ("backup.json", {"stanza": "c", "retention_days": 7}, lambda path: backup.load(path).retention_days),
    ("backup/state.json", {"failures": 7}, lambda path: Record(path.parent).read().failures),
    ("monitor/state.json", {"failures": 7}, lambda path: monitor.read(path.parent)["failures"]),
    ("checks/c/verify.json", {"ended": 7, "took_s": 1}, lambda path: last_verification(path).ended),
    ("request.json", REQUEST, lambda path: records.load(Request, path).target["xid"]),
    ("rotation.json", ROTATION, lambda path: rotation.load(path).endpoints[0].port),
    (
        "results.json",
        {"ran_at": 1, "roles": {"app": {"failing_since": 7, **NEW}}},
        lambda path: records.load(rotation.Results, path).roles["app"].failing_since,
    ),
    ("storage.json", STORAGE, lambda path: storage.load(path).max_gib),
    (
        "storage/state.json",
        {"samples": [{"at": 7, "used_bytes": 1, "free_bytes": 1, **NEW}]},
        lambda path: records.load(storage.State, path).samples[0].at,
    ),
    (
        "iam-login.json",
        {"cluster": "7", "issuers": {}, "principals": {}},
        lambda path: int(records.load(iam_login.Settings, path).cluster),
    ),
    (
        "upgrade/plan.json",
        UPGRADE,
        lambda path: target.load(SimpleNamespace(state_dir=path.parents[1])).from_version,
    ),
]


@pytest.mark.parametrize(("name", "content", "read"), FILES, ids=[name for name, *_ in FILES])
def test_a_file_with_unknown_fields_keeps_its_known_values(tmp_path, name, content, read):
    path = tmp_path / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(content | NEW))

    assert read(path) == 7


def test_an_unknown_kind_of_check_is_left_out_of_the_metrics(tmp_path):
    (tmp_path / "state.json").write_text(json.dumps({"checked": {"later": [1, False], "verify": [7, False]}}))

    Record(tmp_path).record_failure("no space")

    metrics = (tmp_path / "backup.prom").read_text()
    assert "\nprimacy_backup_verify_timestamp_seconds 7\n" in metrics
    assert "later_" not in metrics
