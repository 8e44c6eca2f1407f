"""Pairs a cluster with its partner in another region (docs/how-to/second-region.md)."""

from __future__ import annotations

from primacy_base.common.errors import Failure


class Refused(Failure):
    """The two clusters cannot be paired as the inventory asks."""

    def __init__(self, what: str, hint: str) -> None:
        super().__init__("PartnerRefused", f"{what}.", f"{hint}.")
