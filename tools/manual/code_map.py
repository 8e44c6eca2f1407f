"""docs/development/code-map.md, from the first paragraph of each package's docstring."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path

from manual.table import table

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/development/code-map.md"
HANDWRITTEN = "## Outside the packages\n"  # the page is kept from this heading on
SECTIONS = {
    "The agent": "src/failover_agent",
    "The other programs": "src/primacy",
    "The layer below both": "src/primacy_base",
    "The simulated region": "src/ec2_lab",
    "Tools": "tools",
}
INTRODUCTION = """\
# Code map

Code is sorted by where it runs. Only code that decides or protects the primary belongs in the agent. The
first line of each module says what it does, and `git grep -w L3` finds the code for
[safety rule](safety-rules.md) L3.

```mermaid
flowchart TD
    subgraph primacy
        cli --> controller --> node
    end
    subgraph primacy_base
        inventory --> hosts --> common
        plan --> hosts
    end
    controller --> inventory
    cli --> plan
    node --> hosts
    node --> failover_agent --> common
```

An arrow means "may import, with everything below it". `lint-imports` enforces this, and the layers within
each package, from `pyproject.toml`. A release for the nodes contains `failover_agent`, `primacy.node`,
`primacy_base.common`, and the modules of `primacy_base.hosts` that they import.

**Ansible brings files, packages and resources into line. Steps with waits and retries are Python**, written
once, and a playbook and a command both call them:

| the step runs | it belongs in | a role calls it with |
|---|---|---|
| on the controller, against AWS | `primacy.controller` | `controller` |
| on any host, whatever release that has | `primacy_base.hosts` | `host_program` |
| on a node, with the agent's libraries or for a long time | `primacy.node` | `long_work` |

`python -m manual` generates the packages' tables from their docstrings.

"""


def page() -> str:
    sections = (
        f"## {title}\n\nIn `{top}`:\n\n{table(('package', 'contents'), _rows(ROOT / top))}\n"
        for title, top in SECTIONS.items()
    )
    text = PAGE.read_text()
    return INTRODUCTION + "".join(sections) + text[text.index(HANDWRITTEN) :]


def _rows(top: Path) -> Iterator[tuple[str, str]]:
    for package in sorted(path.parent for path in top.rglob("__init__.py")):
        docstring = ast.get_docstring(ast.parse((package / "__init__.py").read_text())) or ""
        yield f"`{package.relative_to(top)}`", docstring.partition("\n\n")[0]
