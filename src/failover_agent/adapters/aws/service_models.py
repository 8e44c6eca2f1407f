"""Loads botocore's service models, trimmed to the calls that the nodes' IAM policy allows.

botocore describes over 700 EC2 calls, and every agent would keep them all in memory.
`python -m manual.service_models` writes the directory `data`.
"""

from __future__ import annotations

import functools
from pathlib import Path

from botocore.loaders import Loader

DATA = Path(__file__).with_name("data")
SERVICES = ("cloudwatch", "dynamodb", "ec2", "logs", "route53", "sns")
ACTIONS = frozenset((DATA / "actions.txt").read_text().split())  # of the policy


class _OfOurServices(Loader):
    def list_available_services(self, type_name: str) -> list[str]:  # noqa: ARG002  # they have every type
        """Skip botocore's search of 400 directories, during which a restarted agent's lease would run out."""
        return list(SERVICES)


def loader(service: str) -> Loader:
    """Return a loader that searches `data` first. botocore still prefers a later API version of its own."""
    return _kept(_OfOurServices if service in SERVICES else Loader)


@functools.cache
def _kept(kind: type[Loader]) -> Loader:
    """Return one loader for all clients, because it caches what it has read."""
    return kind(extra_search_paths=[str(DATA)])
