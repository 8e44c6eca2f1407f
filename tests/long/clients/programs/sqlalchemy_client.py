"""SQLAlchemy's ORM on psycopg and asyncpg, and Alembic's migrations."""

import asyncio
from pathlib import Path

import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from cases import case, main
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

URL = "postgresql+psycopg://"


class Base(orm.DeclarativeBase):
    pass


class Note(Base):
    __tablename__ = "notes"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    body: orm.Mapped[str | None] = orm.mapped_column(sa.Text)


def work(session):
    session.add_all(Note(id=n, body="a") for n in range(50))
    session.commit()
    try:
        with session.begin_nested():
            session.execute(sa.insert(Note).values(id=1))
    except sa.exc.IntegrityError:
        session.get(Note, 2, with_for_update=True).body = "b"
    session.commit()
    return session.execute(
        sa.select(Note.body, sa.func.count()).group_by(Note.body).order_by(Note.body)
    ).all()


@case
def orm_on_psycopg():
    with orm.Session(sa.create_engine(URL, pool_pre_ping=True)) as session:
        return work(session)


@case
def orm_on_asyncpg():
    async def run():
        async with AsyncSession(create_async_engine("postgresql+asyncpg://", pool_pre_ping=True)) as session:
            return await session.run_sync(work)

    return asyncio.run(run())


@case
def streamed_results():
    with sa.create_engine(URL).connect() as db:
        return sum(db.execution_options(yield_per=100).scalars(sa.text("select id from items")))


@case
def alembic():
    config = Config()
    config.set_main_option("script_location", str(Path(__file__).with_name("alembic_scripts")))
    command.upgrade(config, "head")
    schema = sa.inspect(sa.create_engine(URL))
    found = [each["name"] for each in schema.get_columns("orders") + schema.get_indexes("orders")]
    command.downgrade(config, "base")
    return found, sa.inspect(sa.create_engine(URL)).has_table("orders")


main(timeout_s=90)
