"""Runs the program `nft`, for tables that are loaded as text. Urgent changes use `nftables` instead."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from failover_agent.errors import AgentError
from primacy_base.common import programs


def nft(
    *args: str,
    error: type[AgentError],
    hint: str,
    timeout_s: float,
    stdin: str = "",
    program: Sequence[str] = ("nft",),
    on_start: Callable[[int], None] | None = None,
) -> programs.Finished:
    """Run nft, or a `program` that wraps it. Raises `error` if it does not start or times out."""
    try:
        return programs.run((*program, *args), stdin=stdin, timeout_s=timeout_s, on_start=on_start)
    except (programs.TookTooLong, OSError) as cause:
        raise error(f"nft could not be run: {cause}", hint=hint) from cause
