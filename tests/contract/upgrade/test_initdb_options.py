"""The new version's empty cluster has the options of the old one."""

from __future__ import annotations

import pytest

from failover_agent.adapters.postgres.upgrade import prepare
from tests.contract.upgrade.linked_nodes import create, node

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.mark.parametrize(
    "options",
    [
        ("--encoding=LATIN1", "--locale=C"),
        ("--locale-provider=builtin", "--builtin-locale=C.UTF-8", "--data-checksums"),
        ("--locale-provider=icu", "--icu-locale=de-DE", "--wal-segsize=1"),
    ],
    ids=["latin1", "builtin", "icu"],
)
def test_prepare_creates_a_cluster_like_the_old_one_once(options: tuple[str, ...]) -> None:
    like = """
    SELECT encoding, datcollate, datctype, datlocprovider, datlocale, bytes_per_wal_segment,
           data_page_checksum_version FROM pg_database, pg_control_init() WHERE datname = 'template0'
    """
    with node(17, 18) as primary:
        create(primary, *options)
        old = primary.sql(like)

        assert [prepare(primary.plan, primary.prepared) for _ in range(2)] == [True, False]

        primary.ctl("stop")
        primary.upgraded.ctl("start")
        assert primary.upgraded.sql(like) == old
