"""Run a program in a fork of this process instead of a new interpreter."""

from __future__ import annotations

import atexit
import os
import signal
import sys
import tempfile
from collections.abc import Callable
from typing import NoReturn

ENDED_BADLY = 70


def forked(program: Callable[[], object], cwd: str | bytes | None, limit_s: int = 0) -> tuple[int, str, str]:
    """Run `program` in a fork, and return its exit status, standard output and standard error.

    It runs in `cwd`, the playbook's directory, and exits through sys.exit. SIGALRM enforces `limit_s`.
    """
    sys.stdout.flush()
    sys.stderr.flush()
    with tempfile.TemporaryFile() as said, tempfile.TemporaryFile() as complained:
        child = os.fork()
        if child == 0:
            signal.alarm(limit_s)
            _become(program, cwd, said.fileno(), complained.fileno())
        _, status = os.waitpid(child, 0)
        said.seek(0)
        complained.seek(0)
        words = said.read().decode(errors="replace"), complained.read().decode(errors="replace")
    return os.waitstatus_to_exitcode(status), *words


def _become(program: Callable[[], object], cwd: str | bytes | None, out: int, err: int) -> NoReturn:
    status = ENDED_BADLY
    atexit._clear()  # Ansible's exit handlers must not run in the fork
    try:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(out, 1)
        os.dup2(err, 2)
        sys.stdout, sys.stderr = os.fdopen(1, "w", closefd=False), os.fdopen(2, "w", closefd=False)
        os.chdir(cwd or ".")
        program()
    except SystemExit as end:
        status = end.code if isinstance(end.code, int) else int(end.code is not None)
    except BaseException:
        sys.excepthook(*sys.exc_info())
    finally:
        try:
            atexit._run_exitfuncs()  # the program's own
            sys.stdout.flush()
            sys.stderr.flush()
        finally:
            os._exit(status)
