"""The parser of a node program's arguments."""

from __future__ import annotations

import argparse
from typing import NoReturn

from primacy_base.common.errors import Failure


class Parser(argparse.ArgumentParser):
    """A parser that raises Failure instead of exiting, so that a wrong argument gets an answer too."""

    def error(self, message: str) -> NoReturn:
        hint = "Run `primacy apply`, so that the nodes have this command's release."
        raise Failure("NotUnderstood", f"{self.prog}: {message}", hint)
