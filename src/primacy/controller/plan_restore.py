"""Run a function of `primacy.node.backup.restore.preview` on the controller. Changes nothing."""

from __future__ import annotations

from failover_agent.errors import AgentError
from primacy.controller import program
from primacy.node.backup.restore import preview


def main(step: str, **arguments: object) -> dict[str, object]:
    if step == "preview":
        arguments["counted"] = program.counted
    try:
        return {"answer": getattr(preview, step)(**arguments), "refused": ""}
    except AgentError as error:
        return {**error.answer, "answer": "", "refused": f"{error.args[0]}. HINT: {error.hint}"}


if __name__ == "__main__":
    program.run(main)
