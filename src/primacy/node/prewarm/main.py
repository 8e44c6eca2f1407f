"""Run by failover-prewarm.service: a primary lists its buffers, and a standby reads the listed blocks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import count

import psycopg

from failover_agent import config, plans
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.errors import AgentError
from primacy.node.arguments import Parser
from primacy.node.prewarm import blocks
from primacy_base.common.errors import Failure
from primacy_base.common.files import write_durably

NAME = "failover-prewarm"
CONNECT_TIMEOUT_S = 10
CHUNK_BYTES = 8 << 20
# Rolled back, so that no extension is left in the user's database.
DUMP = """
CREATE FUNCTION pg_temp.dump() RETURNS int8 LANGUAGE c AS '$libdir/pg_prewarm', 'autoprewarm_dump_now';
SELECT pg_temp.dump()
"""
LIST = "autoprewarm.blocks"
FETCH = f"SELECT pg_read_binary_file('{LIST}', %s, %s, true)"
UPSTREAM = "SELECT pg_is_in_recovery(), current_setting('primary_conninfo')"


def run(plan: PostgresPlan, pause_s: float) -> int:
    """Do this node's part, and return the bytes read from disk. Raises psycopg.Error, OSError, AgentError."""
    with session.connect(plan, NAME, connect_timeout_s=CONNECT_TIMEOUT_S) as local:
        is_standby, conninfo = local.execute(UPSTREAM).fetchone() or (True, "")
        if not is_standby:
            local.execute(DUMP)
        local.rollback()
    host = re.search(r"\bhost=(\S+)", conninfo)
    if not is_standby or host is None:
        return 0
    upstream = plan.member_at(host[1])
    chunks: Iterable[bytes] = _fetch(plan, upstream)
    if upstream in plan.partners:  # a standby leader cannot list its own buffers for its standbys
        chunks = list(chunks)
        write_durably(plan.data_dir / LIST, b"".join(chunks).decode(errors="replace"), owner=plan.user)
    listed = blocks.parse(chunks)
    return sum(
        blocks.read(path, listed[segment], pause_s)
        for segment in sorted(listed)
        for path in segment.paths(plan.data_dir, plan.version)
    )


def _fetch(plan: PostgresPlan, upstream: str) -> Iterator[bytes]:
    """Yield the primary's list, if it has one. If it is replaced meanwhile, the next run reads the rest."""
    source = session.elsewhere(plan, upstream, REWINDER, NAME, "postgres")
    with psycopg.connect(source, connect_timeout=CONNECT_TIMEOUT_S) as primary:
        for offset in count(0, CHUNK_BYTES):
            (chunk,) = primary.execute(FETCH, (offset, CHUNK_BYTES), binary=True).fetchone() or (None,)
            primary.rollback()  # no snapshot is held while the chunk is parsed
            if not chunk:
                return
            yield chunk


def main() -> None:
    parser = Parser(description=__doc__)
    parser.add_argument("--fast", action="store_true", help="read at full speed, which may delay commits")
    pause_s = 0.0 if parser.parse_args().fast else blocks.PAUSE_S
    try:
        if read := run(plans.postgres_plan(config.load(config.DEFAULT_PATH)), pause_s):
            print(f"read {read / 1e6:.1f} MB into the page cache")
    except (psycopg.Error, OSError, AgentError) as error:
        raise Failure(
            "PrewarmFailed", str(error).strip(), "The timer tries again in five minutes."
        ) from error
