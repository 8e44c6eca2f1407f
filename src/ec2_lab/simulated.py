"""What of AWS the lab simulates, collected from the modules that do it.

    python -m ec2_lab.simulated > docs/reference/simulated-aws.md

A module lists its behaviours in its docstring, one a bullet: `- [kind] behaviour <source>`. `documented`
means that AWS says so at the source named; `assumed` that we believe it.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

PACKAGE = Path(__file__).parent
HEADING = "\nSimulated:\n"
KINDS = ("documented", "assumed", "not simulated", "not supported by the lab")
_BULLET = re.compile(r"\[(?P<kind>[^]]+)\] (?P<behaviour>.+?)(?: <(?P<source>[^<>]+)>)?")

PAGE = """\
# The lab: an EC2 region on one Linux machine

This page is made by `python -m ec2_lab.simulated > docs/reference/simulated-aws.md`.

    controller ── ec2-lab, Ansible, any AWS client
        │ http://127.0.0.1:PORT                     │ Unix socket, root only: faults, hosts, history
        ▼                                           ▼
    ┌ daemon, one per lab ──────────────────────────────────────────────────────────┐
    │  api     the API: faults, request limits, rights, EC2's rules ─▶ moto         │
    │  engine  what the API states becomes true: machines boot, cables are plugged  │
    └──────┬─────────────────────────────────────────────────────────────┬──────────┘
           ▼                                                             ▼
      vpc: the router namespace                                hosts: systemd-nspawn
      a kernel table per route table,                          own systemd, cgroup, disks
      nftables for security groups,                            on loop devices
      checks and the internet gateway
           ├── eni-… ── eth0  db1      ├── svc ── gateway endpoints: DynamoDB, S3
           ├── eni-… ── eth0  nat-a    └── igw ── the internet: the API's addresses
           └── lo: 169.254.169.254, the metadata service

    S3 is a process of its own: hosts reach it at its address, the controller through the daemon.

A call passes, in this order: the delay of `api slow`, the bucket of `api throttle`, the endpoint it came
to, the account's request limits, the caller's rights, EC2's own rules, moto, the kernel, the history.
Everything from the limits on happens under one lock, so what is atomic in AWS is atomic here. DynamoDB has a
lock of its own.

S3 holds up none of these calls. Hosts reach it at `https://203.0.113.30`; its certificate authority, which
each lab makes anew, is their `/etc/ssl/certs/ec2-lab-s3.pem`. Objects lie on disk and go with the lab.

## Faults

| `ec2-lab fault …` | what happens | undone by |
|---|---|---|
| `crash HOST` | power loss: what was not synced is lost, hung disks are freed | `start HOST` |
| `pause HOST` | every process stands still, nothing leaves or reaches the host | `resume HOST` |
| `cut HOST [--from PEER] [--one-way]` | packets vanish; one way: only those that HOST sends | `heal HOST` |
| `disk-hang HOST` | writers to the data volume wait | `disk-free HOST` |
| `disk-fill HOST` | the data volume has no free block | `disk-empty HOST` |
| `api down` | the API's addresses are out of reach | `api up` |
| `api slow SECONDS` | every answer takes that much longer | `api slow 0` |
| `api throttle RATE` | RequestLimitExceeded above RATE calls a second | `api throttle 0` |
| `api stale SECONDS` | EC2's Describe answers are that old | `api stale 0` |
| `api late-routes SECONDS` | route changes are answered at once and made later | `api late-routes 0` |
| `api slow-stops SECONDS` | an instance that a host stops stays `stopping` that long | `api slow-stops 0` |
| `api lost-answers on` | calls take effect, the connection just closes | `api lost-answers off` |
| `s3 down` | S3's address alone is out of reach | `s3 up` |
| `s3 slow SECONDS` | every answer of S3 takes that much longer | `s3 slow 0` |
| `s3 refuse on` | S3 answers every call with AccessDenied | `s3 refuse off` |
| `s3 errors SHARE` | S3 answers this share of the calls, from 0 to 1, with 503 SlowDown | `s3 errors 0` |

Every verb may be repeated. Faults of the API hit callers inside the VPC, never the controller;
`ec2-lab status` shows those that are on. Of the faults of `api` only `api down` concerns S3.
`ec2-lab history` shows who called what, when, and the answer, with the fault that touched it; all of it
stands in `/run/ec2-lab/LAB/api-history.jsonl`. What hosts ask of S3 stands in `s3-history.jsonl` beside it.

Labs of different names (`ec2-lab --lab NAME`) run side by side and share only images and frozen
regions. A lab whose daemon was killed is removed by the next `up` or `down` of its name.

`python -m ec2_lab.probe --lab NAME` reads the API, works out what every pair of hosts may say to each
other and to the route tables' other destinations, and sends the packets that prove it.

## Frozen regions

    ec2-lab freeze before-upgrade                    # shut the hosts down, save the region, remove the lab
    ec2-lab up --from before-upgrade                 # start a copy
    ec2-lab --lab second up --from before-upgrade    # and another one beside it
    ec2-lab frozen list
    ec2-lab frozen delete before-upgrade

A frozen region holds every disk, the API's state and history, S3's buckets, and the secrets that `./run`
made for the cluster. It lies in `/var/lib/ec2-lab/frozen` and never changes. Memory is not saved: the hosts
of a copy boot, and a cluster starts as after a shutdown of all its nodes. A host that needs over 60 s
to shut down loses its power. The controller's API calls wait during a freeze. If it fails, the hosts are
started again; if it is killed they stay off, and it can be run again.

A copy starts only with the build of the host image and the version of the lab and of moto that saved it.
`./run cluster` and the tests also require unchanged roles, playbooks, plugins, inventory and agent. Their
regions are named `run-…`; they use one for a day, and keep four at most.

## What is simulated

*Documented*: AWS says so at the source named. *Assumed*: we believe it, or chose it; where AWS is known
to differ, it is said.
"""


class NotABehaviour(ValueError):
    """A bullet of a list that is not written as the table needs it."""


@dataclass(frozen=True, slots=True)
class Behaviour:
    module: str
    kind: str
    behaviour: str
    source: str


def behaviours(package: Path = PACKAGE) -> Iterator[Behaviour]:
    """All of them, in the order of the modules' names."""
    for file in sorted(package.rglob("*.py")):
        docstring = ast.get_docstring(ast.parse(file.read_text())) or ""
        module = ".".join((package.name, *file.relative_to(package).with_suffix("").parts))
        listed = docstring.partition(HEADING)[2]
        for bullet in re.split(r"^- ", listed, flags=re.MULTILINE)[1:]:
            yield _read(module, " ".join(bullet.split()))


def _read(module: str, bullet: str) -> Behaviour:
    found = _BULLET.fullmatch(bullet)
    if found is None or not found["kind"].startswith(KINDS):
        raise NotABehaviour(f"{module}: {bullet}")
    if found["kind"].startswith("documented") and not found["source"]:
        raise NotABehaviour(f"{module}: documented, but where? {bullet}")
    return Behaviour(module, found["kind"], found["behaviour"], found["source"] or "")


def page() -> str:
    lines = [PAGE]
    module = ""
    for one in behaviours():
        if one.module != module:
            module = one.module
            lines += [f"### `{module}`", "", "| behaviour | kind | source |", "|---|---|---|"]
        cells = (one.behaviour, one.kind, one.source or "-")
        lines.append("| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |")
    text = "\n".join(lines)
    return re.sub(r"(\|)\n(### )", r"\1\n\n\2", text) + "\n"


if __name__ == "__main__":
    sys.stdout.write(page())
