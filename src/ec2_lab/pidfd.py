"""Process file descriptors, from the C library. Portable builds of Python, like conda-forge's, lack them."""

from __future__ import annotations

import ctypes
import os

_LIBC = ctypes.CDLL(None, use_errno=True)


def open_process(pid: int, flags: int = 0) -> int:
    """Like `os.pidfd_open`. Raises OSError."""
    return _checked(_LIBC.pidfd_open(pid, flags))


def send_signal(handle: int, number: int) -> None:
    """Like `signal.pidfd_send_signal`. Raises OSError."""
    _checked(_LIBC.pidfd_send_signal(handle, int(number), None, 0))


def _checked(result: int) -> int:
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
