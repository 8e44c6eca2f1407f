"""What `primacy_base.common` knows about PostgreSQL holds for a real one, of any PRIMACY_TEST_POSTGRES."""

from __future__ import annotations

import shutil
import struct
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.postgres.upgrade import filtered_dump
from primacy.node.upgrade import scratch
from primacy_base.common import postgres_conf, postgres_versions
from tests.contract.archived_server import as_postgres
from tests.contract.postgres_nodes import newest_bin_dir

pytestmark = pytest.mark.needs("root")


@pytest.fixture(scope="module")
def data_dir() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="pg-facts-") as place:
        shutil.chown(place, "postgres")
        as_postgres(newest_bin_dir() / "initdb", "--no-sync", "--auth=trust", Path(place, "data"))
        yield Path(place, "data")


def test_the_numbers_of_its_formats_are_the_listed_ones(data_dir: Path) -> None:
    version = int((data_dir / "PG_VERSION").read_text())

    (magic,) = struct.unpack_from("=H", min(data_dir.glob("pg_wal/0*")).read_bytes())
    (control,) = struct.unpack_from("=8xI", (data_dir / "global/pg_control").read_bytes())

    assert magic == postgres_versions.WAL_MAGIC[version]
    assert control == postgres_versions.CONTROL_VERSION[version]


@pytest.mark.parametrize(
    "line",
    [
        postgres_conf.line("archive_command", 'it\'s \\n "a"\tb\n# c'),
        r"Archive_Command 'a\'b \101 \q' # without the sign",
        "archive_command=usr/bin/true#comment",
    ],
)
def test_it_reads_a_line_as_the_parser_does(data_dir: Path, line: str) -> None:
    conf = data_dir.with_name("one.conf")
    conf.write_text(line)
    show = ("-C", "archive_command", "-c", "archive_mode=on", "-c", f"config_file={conf}")

    value = as_postgres(newest_bin_dir() / "postgres", *show, "-D", data_dir)

    assert postgres_conf.settings(line) == {"archive_command": value}


def test_an_isolated_server_starts_whatever_alter_system_set_and_its_dump_is_known(data_dir: Path) -> None:
    (data_dir / postgres_conf.AUTO_CONF).write_text("huge_pages = on\nshared_buffers = 7TB\n")
    place = data_dir.parent
    dump = (newest_bin_dir() / "pg_dump", "-h", place, "-p", scratch.PORT, "-Fc", "-f", place / "dump")

    with scratch.serving("postgres", place, newest_bin_dir() / "postgres", {}):
        as_postgres(*dump)

    filtered_dump.remove_versions(place / "dump")
