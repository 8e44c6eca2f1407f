"""`ec2-lab fault s3 …`: inject S3 faults for callers inside the VPC."""

from __future__ import annotations

import click

from ec2_lab.model import LabPaths


@click.group()
def s3() -> None:
    """Inject an S3 fault for the hosts; 0 or off clears it."""


def _order(paths: LabPaths, **words: object) -> None:
    from ec2_lab import control

    control.call(paths, "/fault", {"verb": "s3", **words})


@s3.command()
@click.pass_obj
def down(paths: LabPaths) -> None:
    """Make S3 unreachable from the hosts."""
    _order(paths, reachable=False)


@s3.command()
@click.pass_obj
def up(paths: LabPaths) -> None:
    """Make S3 reachable again."""
    _order(paths, reachable=True)


@s3.command()
@click.argument("seconds", type=click.FloatRange(0))
@click.pass_obj
def slow(paths: LabPaths, seconds: float) -> None:
    """Delay every response by SECONDS."""
    _order(paths, fault="slow", value=seconds)


@s3.command()
@click.argument("state", type=click.Choice(["on", "off"]))
@click.pass_obj
def refuse(paths: LabPaths, state: str) -> None:
    """Fail every request with AccessDenied."""
    _order(paths, fault="refuse", value=float(state == "on"))


@s3.command()
@click.argument("share", type=click.FloatRange(0, 1))
@click.pass_obj
def errors(paths: LabPaths, share: float) -> None:
    """Fail a SHARE of the requests (0 to 1) with 503 SlowDown."""
    _order(paths, fault="errors", value=share)
