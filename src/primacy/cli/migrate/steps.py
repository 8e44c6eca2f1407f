"""The steps that `primacy migrate` takes on the controller. Each can be repeated after an interruption."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Iterator

from primacy.cli.connection import Cluster
from primacy.cli.errors import Failure
from primacy.cli.migrate import generations, report
from primacy.cli.migrate.remote import CHECK_S, Json, Refused, Say, Target

PROBLEM_S = 90.0  # a failover on either side passes sooner
LOOK_S = 2.0
SAY_EVERY_S = 10.0
ENDS_ON = {"finish": "target", "abort": "source"}
ABORT_FIRST = "See `primacy migrate status`. End it with `finish` or `abort` first."


@contextlib.contextmanager
def target_of(cluster: Cluster, say: Say) -> Iterator[Target]:
    serving = generations.serving(cluster)
    try:
        yield Target(serving, say)
    finally:
        if serving is not cluster:
            serving.close()


def check(cluster: Cluster, options: Json, say: Say) -> Json:
    """Check a foreign source, or else the cluster itself as the source of its next generation."""
    _require_no_partner(cluster)
    say("Checking the source, and rehearsing the copy")
    return Target(cluster, say).ask("check", given=options, timeout_s=CHECK_S)


def start(cluster: Cluster, options: Json, version: int | None, say: Say) -> Json:
    _require_no_partner(cluster)
    if version:
        _require_no_migration(cluster, say)
        check(cluster, options, say)
        options = options | generations.create(cluster, version, say)
    elif options and generations.has_next(cluster):
        raise Failure("a blue/green upgrade is under way", hint=ABORT_FIRST)
    with target_of(cluster, say) as target:
        is_new = target.insist("status")["phase"] == "none"
        if is_new and not options:
            raise Failure("there is no migration to continue", hint="Give --from or --to-version.")
        try:
            target.enable()
        except Failure as failure:
            if is_new:
                target.disable()
                raise
            say(failure.message)  # copying again must be possible while a node is down
        try:
            return target.start(options)
        except Refused:
            if target.insist("status")["phase"] == "none":
                target.disable()
            raise


def _require_no_partner(cluster: Cluster) -> None:
    """A migration's replication slots do not exist in a standby cluster."""
    if (cluster.secrets_dir / "pair.json").is_file():
        hint = "Migrate first, and add the standby cluster afterwards (docs/how-to/second-region.md)."
        raise Failure("NotInAPair: `primacy migrate` does not work in a cluster with a partner", hint=hint)


def _require_no_migration(cluster: Cluster, say: Say) -> None:
    """`generations.create` would replace the password that a running migration uses."""
    with target_of(cluster, say) as target:
        if target.is_enabled() and target.insist("status")["phase"] != "none":
            raise Failure("a migration is under way", hint=ABORT_FIRST)


def wait(target: Target, say: Say) -> Json:
    """Return the status once the cluster has nothing left to do, or has had a problem for PROBLEM_S."""
    fine_at, said_at = time.monotonic(), 0.0
    while True:
        seen, now = target.insist("status"), time.monotonic()
        if not (problem := seen.get("problem")):
            fine_at = now
            if seen["phase"] in ("none", "replicating"):
                return seen
        elif now - fine_at > PROBLEM_S or problem["code"] in ("MustCopyAgain", "ReverseSlotLost"):
            return seen
        if now - said_at > SAY_EVERY_S:
            doing = problem["message"] if problem else seen["step"] or seen["phase"]
            say(f"{time.strftime('%X')}  {report.progress(seen)}; {doing}")
            said_at = now
        time.sleep(LOOK_S)


def under_way(target: Target) -> Json:
    if (seen := target.insist("status"))["phase"] == "none":
        raise Failure("no migration is under way", hint="Run `primacy migrate start`.")
    return seen


def end(cluster: Cluster, verb: str, yes: bool, source_is_gone: bool, say: Say, waive: bool = False) -> Json:
    """Run `finish` or `abort`, or what an interrupted one has left undone. Without `yes`, return the plan."""
    is_generation = generations.has_next(cluster)
    if yes and not is_generation and generations.resume_retirement(cluster, say):
        return {}
    with target_of(cluster, say) as target:
        if is_generation and not target.is_enabled():  # `start` or an earlier run of this stopped halfway
            seen: Json = {"phase": "none"}
        else:
            seen = target.insist("status")
        is_running = seen["phase"] != "none"
        if is_running and not yes:  # otherwise the service decides
            _require_clients_on(seen["clients_on"], verb)
        elif not is_running and is_generation:
            _require_clients_on(_side_with_clients(cluster, target.cluster), verb)
        elif not is_running and not target.is_enabled():
            raise Failure("no migration is under way", hint="There is nothing to end.")
        if not yes:
            return {"plan": list(report.ending(verb, seen, is_generation, source_is_gone, waive))}
        flags = [flag for flag, given in (("--source-is-gone", source_is_gone), ("--waive", waive)) if given]
        result = target.request(verb, *flags) if is_running else {}
        target.disable()
    if is_generation:
        (generations.after_finish if verb == "finish" else generations.after_abort)(cluster, say)
    return result


def _require_clients_on(side: str, verb: str) -> None:
    if side != ENDS_ON[verb]:
        move, other = ("switch", "abort") if verb == "finish" else ("back", "finish")
        hint = f"Run `primacy migrate {move}` first, or end the migration there with `{other}`."
        raise Refused({"code": "Refused", "message": f"the clients are on the {side}", "hint": hint})


def _side_with_clients(old: Cluster, new: Cluster) -> str:
    """Ask the leases, when no migration is left to say which generation may be stopped."""
    for side, generation in (("target", new), ("source", old)):
        with contextlib.suppress(Failure, ValueError):
            status = json.loads(generation.on_any_node(["failoverctl", "status", "--json"]).stdout)
            if status.get("holder") and status.get("clients"):
                return side
    raise Failure("neither generation has a primary with the clients", hint="See `primacy ctl status`.")
