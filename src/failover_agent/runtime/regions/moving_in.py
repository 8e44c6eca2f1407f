"""The `region` commands while the partner is the source of a migration, which obeys no term (X10)."""

from __future__ import annotations

from dataclasses import asdict

from failover_agent.core.model import Server, Unknown
from failover_agent.runtime.regions.steps import Step

FOR_MIGRATE = {
    "attach": "primacy migrate start --physical",
    "switchover": "primacy migrate switch` or `primacy migrate back",
    "detach": "primacy migrate finish` or `primacy migrate abort",
}


def refuse_second_writer(step: Step) -> None:
    """Raise RegionRefused for a step that is safe only with a partner whose agents stop it."""
    request = step.call.request
    name = request.text("step")
    if name == "takeover" and step.attached().state != "writer":
        _require_silence(step)
    elif name in FOR_MIGRATE:
        is_of_migrate = request.words.get("as_writer") is True and name != "attach"
        if not is_of_migrate or step.held_lease().item.follows:
            hint = f"Nothing was changed. Use `{FOR_MIGRATE[name]}`."
            raise step.refused("the partner is the source of a migration", "a Primacy cluster", hint)


def _require_silence(step: Step) -> None:
    answer = step.regions.poll()
    if isinstance(answer, Unknown):
        why = f"the source cannot be asked ({answer.why})"
    elif isinstance(answer.report.server, Server):
        why = f"{answer.report.name} still answers, and nothing here can keep it from writing"
    else:
        return
    hint = "Nothing was changed. Use `primacy migrate switch`, or stop all of the source's servers for good."
    raise step.refused(why, "a source that is lost", hint)


def refresh(step: Step) -> dict[str, object]:
    """Read the partner's state now, not at the next poll. Returns why this cluster would not serve (X7)."""
    step.regions.poll()
    found = step.regions.obstacle(step.context.settings.most_members)
    return {"obstacle": asdict(found) if found else None}
