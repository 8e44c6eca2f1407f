"""Gives a portable build of Python the system calls that Debian's has, so that tests can run the nodes' code.

`tests/conftest.py` calls `add`, and so does every program in the venv of `./run`. So it imports little, and
nothing of the project, because a test may put a release's source first in the path.
"""

import os
import signal

_preadv = os.preadv


def _libc(function: str, *arguments: object) -> int:
    import ctypes

    result: int = ctypes.CDLL(None, use_errno=True)[function](*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def _pidfd_open(pid: int, flags: int = 0) -> int:
    return _libc("pidfd_open", pid, flags)


def _pidfd_send_signal(handle: int, number: int) -> None:
    _libc("pidfd_send_signal", handle, int(number), None, 0)


def _preadv2(fd: int, buffers: list[bytearray], offset: int, flags: int = 0) -> int:
    if not flags:
        return _preadv(fd, buffers, offset)

    import ctypes

    (buffer,) = buffers
    memory = (ctypes.c_char * len(buffer)).from_buffer(buffer)
    vector = (ctypes.c_size_t * 2)(ctypes.addressof(memory), len(buffer))
    return _libc("preadv2", fd, vector, 1, ctypes.c_int64(offset), flags)


def add() -> None:
    vars(os).setdefault("pidfd_open", _pidfd_open)
    vars(signal).setdefault("pidfd_send_signal", _pidfd_send_signal)
    if not hasattr(os, "RWF_NOWAIT"):
        vars(os).update(RWF_NOWAIT=0x08, preadv=_preadv2)
