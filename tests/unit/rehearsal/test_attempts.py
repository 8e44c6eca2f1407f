"""The measuring client connects as soon as a server is up, and keeps only one connection."""

from __future__ import annotations

import asyncio
import re
import subprocess
import sys
from collections.abc import Awaitable, Callable

import pytest

from primacy.node.drill import attempts
from primacy.node.drill.attempts import first_of
from rehearsal.clients import echo, writer
from rehearsal.clients.program import text_of

Attempt = Callable[[], Awaitable[str]]


class World:
    """Scripted connection attempts, with a record of the connections that were closed."""

    def __init__(self, *answers: Attempt) -> None:
        self._answers = list(answers)
        self.begun = 0
        self.closed: list[str] = []

    async def attempt(self) -> str:
        self.begun += 1
        return await self._answers.pop(0)()

    async def connect(self, connect_s: float = 60.0) -> str:
        found = await first_of(self.attempt, self.closed.append, (OSError,), 0.001, connect_s)
        for _ in range(3):
            await asyncio.sleep(0)  # let the cancelled tasks finish
        return found


async def silent() -> str:
    await asyncio.Event().wait()
    raise AssertionError("never")


async def refused() -> str:
    raise ConnectionRefusedError


def says(word: str) -> Attempt:
    async def answer() -> str:
        return word

    return answer


def test_a_silent_address_does_not_hold_up_the_next_attempt() -> None:
    world = World(silent, silent, says("third"))

    assert asyncio.run(asyncio.wait_for(world.connect(), timeout=30)) == "third"
    assert (world.begun, world.closed) == (3, [])


def test_a_refused_attempt_is_followed_by_the_next_without_waiting_for_its_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(attempts, "EVERY_S", 60.0)
    world = World(refused, refused, says("third"))

    assert asyncio.run(asyncio.wait_for(world.connect(), timeout=30)) == "third"


def test_of_two_that_come_one_is_used_and_the_other_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(attempts, "EVERY_S", 0.0)

    async def both() -> tuple[str, World]:
        let_in, waiting = asyncio.Event(), 0

        async def together() -> str:
            nonlocal waiting
            waiting += 1
            me = f"connection {waiting}"
            if waiting == 2:
                let_in.set()
            await let_in.wait()
            return me

        world = World(*[together] * 2, *[silent] * 1000)
        return await world.connect(), world

    found, world = asyncio.run(both())

    assert {found, *world.closed} == {"connection 1", "connection 2"}
    assert len(world.closed) == 1


@pytest.mark.parametrize(("connect_s", "first"), [(0.0, "given up"), (60.0, "under way")])
def test_an_attempt_is_given_up_only_after_its_limit(connect_s: float, first: str) -> None:
    states = ["under way"]

    async def notes_its_end() -> str:
        try:
            return await silent()
        finally:
            states.append("given up")

    async def tells_of_the_first() -> str:
        return states[-1]

    world = World(notes_its_end, tells_of_the_first)

    assert asyncio.run(asyncio.wait_for(world.connect(connect_s), timeout=30)) == first


def test_a_failure_that_is_no_refusal_is_an_error_of_the_program() -> None:
    async def broken() -> str:
        raise KeyError("dsn")

    with pytest.raises(KeyError):
        asyncio.run(World(broken).connect())


def test_a_program_runs_where_there_is_no_package_of_ours() -> None:
    for module, argument in ((echo, "server 0"), (writer, "[]")):
        done = subprocess.run(
            [sys.executable, "-Sc", text_of(module), argument],
            input="",
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        missing = re.findall(r"(?m)^ModuleNotFoundError: No module named '(.+?)'", done.stderr)
        assert missing in ([], ["psycopg"]), done.stderr
