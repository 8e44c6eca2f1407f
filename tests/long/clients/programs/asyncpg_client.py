"""asyncpg, which prepares and caches every statement and uses binary formats."""

import asyncio
import functools
import io
from contextlib import suppress

import asyncpg
import cases

ITEM = "select name from items where id = $1"
NOTE = "insert into notes values ($1, $2)"
COUNT = "select count(*) from notes"


def case(function):
    async def connected():
        return await function(await asyncpg.connect())

    return cases.case(functools.wraps(function)(lambda: asyncio.run(connected())))


@case
async def prepared_statements(db):
    first = await db.fetchval(ITEM, 1)
    with cases.another_client():
        await db.execute(NOTE, 1, "a")
        return first, await db.fetchval(ITEM, 2), await db.fetchval(COUNT)


@case
async def type_introspection(db):
    return await db.fetchval("select $1::mood[]", ["calm", "busy"])


@case
async def savepoints(db):
    async with db.transaction():
        await db.fetchval(ITEM, 1)
        await db.execute(NOTE, 1, "a")
        with suppress(asyncpg.UniqueViolationError):
            async with db.transaction():
                await db.execute(NOTE, 1, "again")
        return await db.fetchval(ITEM, 2), await db.fetchval(COUNT)


@case
async def batch(db):
    await db.executemany(NOTE, [(n, "a") for n in range(500)])
    with suppress(asyncpg.UniqueViolationError):
        await db.executemany(NOTE, [(n, "a") for n in (600, 1, 601)])
    return await db.fetchval(COUNT)


@case
async def copy_in_and_out(db):
    text = io.BytesIO()
    read = await db.copy_from_query("select * from items where id < $1", 100, output=text)
    written = await db.copy_records_to_table("notes", records=[(n, "a") for n in range(500)])
    return read, len(text.getvalue()), written


@case
async def cursor(db):
    async with db.transaction():
        return sum([row["id"] async for row in db.cursor("select id from items")])


@case
async def cancel(db):
    with suppress(TimeoutError):
        await db.execute("select pg_sleep($1)", 60, timeout=3)
    return await db.fetchval(ITEM, 1)


@case
async def pool(_db):
    """The pool resets each session that it gets back."""
    async with asyncpg.create_pool(min_size=3, max_size=3) as sessions:
        return await asyncio.gather(*(sessions.fetchval(ITEM, n) for n in range(1, 20)))


@case
async def startup_search_path(_db):
    db = await asyncpg.connect(server_settings={"search_path": "other"})
    return await db.fetchval("select count(*) from items")


@case
async def unknown_database(_db):
    try:
        await asyncpg.connect(database="clients_missing")
    except asyncpg.PostgresError as error:
        return error.sqlstate


@case
async def wrong_password(_db):
    try:
        await asyncpg.connect(password="wrong")
    except asyncpg.PostgresError as error:
        return error.sqlstate


cases.main()
