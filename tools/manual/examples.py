"""An example of every command, for the reference pages."""

from __future__ import annotations

import click

from primacy.cli.console.help import EXAMPLES

# What follows the command, where a sample for each required argument would not show its use.
ARGUMENTS = {
    "failoverctl backup create": "before-upgrade",
    "failoverctl backup delete": "before-upgrade",
    "failoverctl config": "--mode strict",
    "failoverctl explain": "no-primary",
    "failoverctl failover": "--to db2 --accept-loss",
    "failoverctl region takeover": "--accept-loss",
    "failoverctl replicas": "--count 2",
    "failoverctl restore": "--to '10 minutes ago' --dry-run",
    "failoverctl retire": "db1 --instance i-0123456789abcdef0",
    "failoverctl switchover": "--to db2",
    "failoverctl take-clients": "--reason 'the old nodes are lost'",
    "failoverctl wait": "--healthy",
    "ec2-lab aws ec2-instance-connect open-tunnel": "--instance-id i-0123456789abcdef0",
    "ec2-lab exec": "db1 -- failoverctl status",
    "ec2-lab fault api empty-bucket": "DescribeRouteTables on",
    "ec2-lab fault suspend": "db1 walsender",
    "ec2-lab tunnel": "db1 22",
}
SAMPLES = {
    "HOST": "db1",
    "NAME": "three-nodes",
    "NODE": "db1",
    "RATE": "5",
    "REGION": "eu-west-1",
    "SECONDS": "2",
    "SHARE": "0.1",
    "ZONE": "eu-central-1a",
}


def examples_of(typed: str, command: click.Command) -> list[str]:
    """Return command lines that begin with `typed`. Those of `primacy` are the ones in its help."""
    program, _, name = typed.partition(" ")
    if program == "primacy":
        return [one for one in EXAMPLES[name.split()[0]] if f"{one} ".startswith(f"{typed} ")]
    if typed in ARGUMENTS:
        return [f"{typed} {ARGUMENTS[typed]}"]
    required = (one for one in command.params if isinstance(one, click.Argument) and one.required)
    return [" ".join((typed, *map(_sample, required)))]


def _sample(argument: click.Argument) -> str:
    if isinstance(argument.type, click.Choice):
        return str(argument.type.choices[0])
    return SAMPLES[argument.human_readable_name]
