"""A driver connects with the string that `primacy dsn` prints for it."""

from __future__ import annotations

import asyncio

import asyncpg
import pytest

from primacy.cli.commands import dsn
from tests.contract.migrate.conftest import root, server
from tests.contract.migrate.servers import APP
from tests.contract.postgres_nodes import newest_bin_dir
from tests.support.postgres_versions import major_version

__all__ = ["root", "server"]
pytestmark = pytest.mark.needs("root")


async def user_of(uri: str) -> str:
    connection = await asyncpg.connect(uri, password="app")
    try:
        return await connection.fetchval("SELECT current_user")
    finally:
        await connection.close()


def test_asyncpg_connects_with_its_string_and_not_with_libpqs(server) -> None:
    postgres = server(major_version(newest_bin_dir()), "server")
    postgres.sql(APP, database="postgres")
    uri = f"postgresql://app@127.0.0.1:{postgres.port}/postgres?target_session_attrs=read-write&connect_timeout=2"

    with pytest.raises(asyncpg.UndefinedObjectError):
        asyncio.run(user_of(uri))
    assert asyncio.run(user_of(dsn.for_asyncpg(uri))) == "app"
