"""The parser of a node program's arguments."""

from __future__ import annotations

import argparse
from typing import NoReturn

from primacy_base.common.errors import Failure


class Parser(argparse.ArgumentParser):
    """A parser that raises Failure instead of exiting, so that a wrong argument gets an answer too."""

    def error(self, message: str) -> NoReturn:
        raise not_understood(f"{self.prog}: {message}")


def not_understood(message: str) -> Failure:
    hint = "Run `primacy apply`, so that the nodes have this command's release."
    return Failure("NotUnderstood", message, hint)
