"""The supported versions are listed once, and every reader of a binary format refuses any other."""

import re
import struct
from pathlib import Path

import pytest
import yaml

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.upgrade import filtered_dump
from failover_agent.errors import DataDirectoryRefused
from primacy.node.backup.extract import catalog_rows, drops
from primacy.node.backup.restore import wal_records
from primacy.node.verify import pages
from primacy_base.common import postgres_versions
from primacy_base.common.postgres_versions import NEWEST, OLDEST, SUPPORTED, WAL_MAGIC, FormatUnknown

ROOT = Path(__file__).parents[2]
SEGMENT_BYTES = 1 << 20
NEXT_MAGIC = WAL_MAGIC[NEWEST] + 1
CHECKED = {
    "WAL pages": WAL_MAGIC,
    "control files": postgres_versions.CONTROL_VERSION,
    "WAL records": wal_records.CHECKED_VERSIONS,
    "catalog rows": catalog_rows.CHECKED_VERSIONS,
    "data pages": pages.CHECKED_VERSIONS,
}


def segment(magic: int) -> bytes:
    """Return the second segment of the WAL, without records."""
    return struct.pack("<HHIQ", magic, 0, 1, SEGMENT_BYTES).ljust(SEGMENT_BYTES, b"\0")


@pytest.mark.parametrize("reader", CHECKED)
def test_each_supported_version_was_checked_by_the_reader_of(reader):
    assert tuple(CHECKED[reader]) == SUPPORTED


def test_the_role_offers_the_supported_versions():
    specs = yaml.safe_load((ROOT / "roles/postgresql/meta/argument_specs.yml").read_text())

    assert specs["argument_specs"]["main"]["options"]["postgresql_version"]["choices"] == list(SUPPORTED)


def test_the_manual_names_the_supported_range():
    paths = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("roles/*/meta/*.yml")]
    named = re.compile(r"(?:PostgreSQL|version,|accepts) (1\d to \d\d)\b")

    ranges = {span for path in paths for span in named.findall(path.read_text())}

    assert ranges == {f"{OLDEST} to {NEWEST}"}


def test_only_the_supported_versions_get_no_complaint():
    accepted = [version for version in range(9, 30) if not postgres_versions.complaint(str(version))]

    assert accepted == list(SUPPORTED)


@pytest.mark.parametrize(
    "read",
    [
        postgres_versions.wal_page_address,
        wal_records.shutdown_in,
        lambda content: wal_records.read(iter([content])),
        lambda content: list(wal_records.read_with_pages(iter([content]), [1259])),
    ],
    ids=["address", "shutdown", "records", "pages"],
)
def test_wal_of_a_later_version_is_refused(read):
    read(segment(WAL_MAGIC[NEWEST]))

    with pytest.raises(FormatUnknown):
        read(segment(NEXT_MAGIC))


def test_the_agent_does_not_take_wal_of_a_later_version_for_unwritten(tmp_path):
    path = tmp_path / on_disk.segment_name(1, SEGMENT_BYTES, SEGMENT_BYTES)
    path.write_bytes(bytes(SEGMENT_BYTES))
    assert on_disk.written_segments(tmp_path, SEGMENT_BYTES) == []

    path.write_bytes(segment(WAL_MAGIC[NEWEST]))
    assert [one.path for one in on_disk.written_segments(tmp_path, SEGMENT_BYTES)] == [path]

    path.write_bytes(segment(NEXT_MAGIC))
    with pytest.raises(DataDirectoryRefused):
        on_disk.written_segments(tmp_path, SEGMENT_BYTES)


def test_a_control_file_of_a_later_version_is_refused(tmp_path):
    path = tmp_path / "global/pg_control"
    path.parent.mkdir()
    newest = postgres_versions.CONTROL_VERSION[NEWEST]

    path.write_bytes(struct.pack("=QI", 7, newest))
    assert postgres_versions.system_identifier(tmp_path) == "7"

    path.write_bytes(struct.pack("=QI", 7, newest + 100))
    with pytest.raises(FormatUnknown):
        postgres_versions.system_identifier(tmp_path)


@pytest.mark.parametrize(
    ("output", "is_damaged"),
    [
        ("WARNING: Calculated CRC checksum …\nis expecting.  The results below are untrustworthy.", True),
        ("pg_controldata: detail: … is expecting.  The results below are untrustworthy.", True),
        ("pg_control version number: 1700", False),
    ],
    ids=["up to 16", "from 17", "intact"],
)
def test_the_warning_of_any_version_of_pg_controldata_means_damage(output, is_damaged):
    assert postgres_versions.reports_damage(output) == is_damaged


@pytest.mark.parametrize("version", [OLDEST - 1, NEWEST + 1])
def test_drops_are_not_searched_in_the_catalogs_of_another_version(version):
    with pytest.raises(FormatUnknown):
        drops.Finder(version, {}, lambda *_: None)


def test_a_dump_of_a_later_archive_version_is_refused(tmp_path):
    path = tmp_path / "dump"
    path.write_bytes(b"PGDMP\x01\x10\x00\x04\x08\x01")
    filtered_dump.remove_versions(path)

    path.write_bytes(b"PGDMP\x01\x11\x00\x04\x08\x01")
    with pytest.raises(SystemExit, match="archive version"):
        filtered_dump.remove_versions(path)
