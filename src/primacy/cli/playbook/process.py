"""Runs ansible-playbook, passes on its lines, and ends it in order when this process is told to end."""

from __future__ import annotations

import contextlib
import math
import os
import select
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence

from primacy_base.common.progress import Watch

TICK_S = 0.5
# Ctrl-C reaches Ansible too, and a second SIGINT would cut its clean-up short. `kill` reaches only us.
OWN_SIGNAL_S = 3.0
KILL_S = 30.0
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Process:
    """One ansible-playbook. It shares our process group, so that whatever kills that kills it too."""

    def __init__(self, argv: Sequence[str], env: Mapping[str, str], silent_s: float) -> None:
        """It is ended after `silent_s` without output. A task that waits for long work prints as it polls."""
        self.has_stalled = False
        self.signal = 0  # the first that this process received meanwhile
        self._argv = argv
        self._env = env
        self._line_count = 0
        self._watch = Watch(lambda: self._line_count, stalled_s=silent_s)
        self._stop_at = math.inf
        self._kill_at = math.inf

    def run(self, on_line: Callable[[str], None], on_tick: Callable[[], None]) -> int:
        """Return the exit status. `on_tick` is called at least every TICK_S."""
        with self._catching_signals():
            child = subprocess.Popen(
                self._argv,
                env=self._env,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
            with child:
                try:
                    for lines in _output(child):
                        for line in lines:
                            on_line(line)
                        self._line_count += len(lines)
                        on_tick()
                        self._stop_if_due(child)
                except BaseException:  # such as a full disk: Ansible must not continue unobserved
                    child.terminate()
                    raise
        return child.returncode

    def _stop_if_due(self, child: subprocess.Popen[bytes]) -> None:
        now = time.monotonic()
        if self._stop_at == math.inf and self._watch.left_s() <= 0:
            self.has_stalled = True
            self._stop_at = now
        if now >= self._kill_at:
            child.kill()
        elif now >= self._stop_at and self._kill_at == math.inf:
            child.send_signal(signal.SIGINT if self.signal == signal.SIGINT else signal.SIGTERM)
            self._kill_at = now + KILL_S

    def _on_signal(self, number: int, _frame: object) -> None:
        if not self.signal:
            self.signal = number
            self._stop_at = time.monotonic() + (OWN_SIGNAL_S if number == signal.SIGINT else 0)

    @contextlib.contextmanager
    def _catching_signals(self) -> Iterator[None]:
        is_main_thread = threading.current_thread() is threading.main_thread()
        caught = [one for one in SIGNALS if is_main_thread and signal.getsignal(one) != signal.SIG_IGN]
        before = {number: signal.signal(number, self._on_signal) for number in caught}
        try:
            yield
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)


def _output(child: subprocess.Popen[bytes]) -> Iterator[list[str]]:
    """Yield the new lines, if any, until the child has ended. Its own children may keep the pipe open."""
    assert child.stdout is not None, "opened as a pipe"
    pipe = child.stdout.fileno()
    unfinished = b""
    while True:
        has_ended = child.poll() is not None
        if select.select([pipe], [], [], 0 if has_ended else TICK_S)[0]:
            if not (data := os.read(pipe, 65536)):
                break
            *lines, unfinished = (unfinished + data).split(b"\n")
            yield [line.decode(errors="replace") + "\n" for line in lines]
        elif has_ended:
            break
        else:
            yield []
    yield [unfinished.decode(errors="replace") + "\n"] if unfinished else []
