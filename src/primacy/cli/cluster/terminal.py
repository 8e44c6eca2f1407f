"""Runs a program on a host with this process's input, output and exit status."""

from __future__ import annotations

import contextlib
import getpass
import os
import select
import shutil
import signal
import sys
import termios
import threading
import tty
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from primacy.cli.cluster.connection import close_channel
from primacy.cli.cluster.transcript import Transcript
from primacy.cli.console.errors import Interrupted, SessionLost
from primacy_base.common.wait import wait_until

if TYPE_CHECKING:
    from primacy.cli.cluster.link import Channel, Link

CHUNK_BYTES = 32768
INTERRUPT_S = 10.0
RESET_SCREEN = b"\x1b[0m\x1b[?25h\r\n"  # default colours and a visible cursor
# Without a terminal, sshd leaves a program running when its client is gone. This sends it SIGINT.
# With `prompt` its input is a terminal, so that it can ask a question while its output goes to a pipe.
# The input comes in pieces, each after a line with its size, and size 0 ends it. So a lost connection is not
# taken for the end of the input, at which psql would run half a statement. The line `-1` is Ctrl-C.
SUPERVISOR = """
import os, select, signal, subprocess, sys, termios, threading
def forward():
    while (size := sys.stdin.buffer.readline()).endswith(b"\\n"):
        data = sys.stdin.buffer.read(max(int(size), 0))
        try:
            if int(size) < 0:
                os.killpg(child.pid, signal.SIGINT)
            elif int(size) == 0:
                os.write(ours, b"\\4") if prompt else os.close(ours)
            while data:
                data = data[os.write(ours, data):]
        except OSError:
            pass
if prompt := sys.argv[1] == "prompt":
    ours, stdin = os.openpty()
    modes = termios.tcgetattr(stdin)
    modes[3] &= ~termios.ECHO
    termios.tcsetattr(stdin, termios.TCSANOW, modes)
else:
    stdin, ours = os.pipe()
child = subprocess.Popen(sys.argv[2:], stdin=stdin, start_new_session=True)
threading.Thread(target=forward, daemon=True).start()
events = select.poll()
events.register(1, 0)
events.register(os.pidfd_open(child.pid), select.POLLIN)
events.poll()
if child.poll() is None:
    os.killpg(child.pid, signal.SIGINT)
    threading.Timer(10, child.kill).start()
status = child.wait()
os._exit(status if status >= 0 else 128 - status)
"""


def operator() -> str:
    """Return the name under which the cluster's history records this user's commands."""
    with contextlib.suppress(KeyError, OSError):  # a container's user may have no name
        return os.environ.get("PRIMACY_OPERATOR") or os.environ.get("SUDO_USER") or getpass.getuser()
    return f"uid {os.getuid()}"


def attach(
    link: Link,
    argv: Sequence[str],
    prompts: bool = False,
    outlives_us: bool = False,
    transcripts: tuple[Transcript, Transcript] | None = None,
) -> int:
    """Run `argv` as root, once, and return its exit status. Raises SessionLost if the connection is lost.

    `outlives_us`: its work does not end with the connection, so it has to be told of Ctrl-C.
    `transcripts`: those of standard output and standard error, if the program may repeat earlier output.
    """
    out, err = transcripts or (None, None)
    on_terminal = os.isatty(0) and os.isatty(1)
    try:
        if on_terminal:
            channel = link.start(argv, (os.environ.get("TERM", "dumb"), *shutil.get_terminal_size()))
        else:
            mode = "prompt" if prompts and os.isatty(0) else "plain"
            channel = link.start(["python3", "-Ic", SUPERVISOR, mode, *argv])
    except Interrupted:
        raise _lost(link) from None
    done, finish = os.pipe()
    forwarder = threading.Thread(target=_forward_input, args=(channel, done, not on_terminal), daemon=True)
    errors = threading.Thread(target=_copy, args=(channel.recv_stderr, 2, err), daemon=True)
    try:
        with _raw_terminal(channel) if on_terminal else contextlib.nullcontext():
            forwarder.start()
            errors.start()
            _copy(channel.recv, 1, out)
            status = channel.recv_exit_status()
            errors.join()
    except KeyboardInterrupt:
        if outlives_us and not on_terminal:
            _interrupt(channel)
        raise
    finally:
        os.close(finish)
        close_channel(channel)
    if status >= 0:
        return status
    if on_terminal:
        os.write(1, RESET_SCREEN)
    if link.is_open:  # sshd reports a signal instead of a status; on a terminal, that is Ctrl-C
        return 128 + signal.SIGINT
    raise _lost(link)


def _interrupt(channel: Channel) -> None:
    with contextlib.suppress(OSError, EOFError):
        channel.sendall(b"-1\n")
        wait_until(channel.exit_status_ready, INTERRUPT_S)


def _lost(link: Link) -> SessionLost:
    return SessionLost(
        link.host.name,
        "the connection was lost after the command was sent",
        "The command may have taken effect and was not sent again. Check with `primacy status`.",
    )


def _copy(receive: Callable[[int], bytes], fd: int, transcript: Transcript | None) -> None:
    stream = sys.stdout.buffer if fd == 1 else sys.stderr.buffer
    while data := receive(CHUNK_BYTES):
        stream.write(transcript.new_part(data) if transcript else data)
        stream.flush()


def _forward_input(channel: Channel, done: int, with_sizes: bool) -> None:
    with contextlib.suppress(OSError, EOFError):  # the program need not read its input
        while done not in select.select([0, done], [], [])[0]:
            data = os.read(0, CHUNK_BYTES)
            channel.sendall(b"%d\n%b" % (len(data), data) if with_sizes else data)
            if not data:
                break
    os.close(done)


@contextlib.contextmanager
def _raw_terminal(channel: Channel) -> Iterator[None]:
    """Pass every key, including Ctrl-C, and every change of the window's size to the host."""

    def resize(*_: object) -> None:
        threading.Thread(target=send_size, daemon=True).start()  # a signal handler must not take locks

    def send_size() -> None:
        with contextlib.suppress(Exception):  # the program may just have ended
            channel.resize_pty(*os.get_terminal_size(1))

    modes = termios.tcgetattr(0)
    handlers = {signal.SIGWINCH: resize, signal.SIGTERM: lambda *_: sys.exit(128 + signal.SIGTERM)}
    before = {number: signal.signal(number, handler) for number, handler in handlers.items()}
    tty.setraw(0, termios.TCSADRAIN)
    try:
        yield
    finally:
        termios.tcsetattr(0, termios.TCSADRAIN, modes)
        for number, handler in before.items():
            signal.signal(number, handler)
