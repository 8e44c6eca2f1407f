"""A page made of parts, each written by the command that it names; the others are left as they are."""

from __future__ import annotations

BEGIN, END = "<!-- begin: {} -->", "<!-- end: {} -->"

FRAME = """\
# Benchmarks

Every part of this page was made by the command that it names, which replaces that part and no other.
Figures are medians (minimum-maximum), on lab hosts of one machine.

[Fault tests](../development/fault-tests.md) explains the steps, and what *outage*, *lost*, *double* and *late* mean.

- The client connects by `service=writer` of our application hosts ([connect](../how-to/connect.md)):
  `keepalives_idle=1`, `keepalives_interval=1`, `keepalives_count=1`, and the kernel's `tcp_retries2=1`. So it
  leaves a silent connection within two seconds. For a client that waits longer, the outage is longer by as
  much.
- Between two steps the cluster is complete, and one ttl passes. A node whose agent has just started votes for
  nobody for so long, so a second failure within that time is answered later.
- A host that was cut off is connected again, and a hung or full volume is freed, as soon as another node
  serves.
- *Streams again* counts from when the power is back, the network is back, or the agent or host is awake; else
  from the fault.

Other tools, on such a machine with the same kind of client: after a power loss Patroni takes 32 s by default
and 22 s at its shortest documented settings, PAF 12 s. A switchover takes repmgr 0.33 s, Patroni 1.4 s. With
a stopped agent and no watchdog, Patroni lost over 4,000 confirmed writes to two primaries.
"""


def put(page: str, name: str, part: str) -> str:
    """The page with `part` in the place of the old one of this name, or at its end; "" is an empty page."""
    begin, end = BEGIN.format(name), END.format(name)
    text = f"{begin}\n{part.strip()}\n{end}"
    page = page or FRAME
    if begin in page:
        before, _, rest = page.partition(begin)
        _, found, after = rest.partition(end)
        assert found, f"{begin} has no end"
        return before + text + after
    return f"{page.rstrip()}\n\n{text}\n"
