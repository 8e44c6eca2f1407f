"""Update one generated section of a Markdown page, leaving the rest unchanged."""

from __future__ import annotations

BEGIN, END = "<!-- begin: {} -->", "<!-- end: {} -->"

FRAME = """\
# Benchmarks

Figures are medians (minimum-maximum) from lab hosts on one machine, not from AWS.
[Fault tests](../development/fault-tests.md) defines the steps and columns. *Rejoin* is the time from the end
of a fault until the old primary streams again. Each fault follows one lease TTL of health; a second failure
within that time takes longer.

The client has no keepalives: the new primary [resets its connection](../concepts/endpoints.md).
"""


def put(page: str, name: str, part: str) -> str:
    """Return `page` with the section `name` replaced by `part`, or appended. An empty page gets FRAME."""
    begin, end = BEGIN.format(name), END.format(name)
    text = f"{begin}\n{part.strip()}\n{end}"
    page = page or FRAME
    if begin in page:
        before, _, rest = page.partition(begin)
        _, found, after = rest.partition(end)
        assert found, f"{begin} has no end"
        return before + text + after
    return f"{page.rstrip()}\n\n{text}\n"
