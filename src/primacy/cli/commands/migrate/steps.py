"""The steps that `primacy migrate` takes on the controller. Each can be repeated after an interruption."""

from __future__ import annotations

import contextlib
import functools
import json
import time
from collections.abc import Iterator

from primacy.cli.cluster import operations
from primacy.cli.cluster.choose import STATUS
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.remote import Json, Refused
from primacy.cli.commands.migrate import generations, report
from primacy.cli.commands.migrate.remote import Target
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress

PROBLEM_S = 90.0  # a failover on either side passes sooner
POLL_S = 2.0
PRINT_EVERY_S = 10.0
ENDS_ON = {"finish": "target", "abort": "source"}
ABORT_FIRST = "See `primacy migrate status`. End it with `finish` or `abort` first."


@contextlib.contextmanager
def target_of(cluster: Cluster) -> Iterator[Target]:
    serving = generations.serving(cluster)
    try:
        yield Target(serving)
    finally:
        if serving is not cluster:
            serving.close()


def check(cluster: Cluster, options: Json, version: int | None, tries_launch: bool = True) -> Json:
    """Refuse all that `start` would. With a `version`, the cluster is the source of its next generation."""
    operations.require(cluster, "blue-green" if version else "migrate")
    _require_no_migration(cluster)

    refusal = None
    try:
        if version:
            generations.check(cluster, version, tries_launch)
        else:
            _require_one_generation(cluster)
            Target(cluster).require_service()
    except Failure as failure:
        refusal = failure  # reported together with the findings

    progress("Checking the source, and rehearsing the copy")
    try:
        answer = Target(cluster).call("check", options=options)
    except Failure as failure:
        if refusal is None:
            raise
        answer = dict(failure.answer)

    if refusal:
        refusal.answer = {"findings": answer.get("findings", [])}
        raise refusal
    return answer


def start(cluster: Cluster, options: Json, version: int | None) -> Json:
    operations.require(cluster, "blue-green" if version else "migrate")
    if version:
        check(cluster, options, version, tries_launch=False)
        options = options | generations.create(cluster, version)
    elif options:
        _require_one_generation(cluster)

    with target_of(cluster) as target:
        is_new = not _is_running(target)
        if is_new and not options:
            raise Failure("NoMigration", "there is no migration to continue", "Give --from or --to-version.")
        _enable(target, is_new)

        try:
            return target.start(options)
        except Refused:
            if not _is_running(target):
                target.disable()
            raise


def _is_running(target: Target) -> bool:
    phase: str = target.call_with_retry("status")["phase"]
    return phase != "none"


def _enable(target: Target, is_new: bool) -> None:
    try:
        target.enable()
    except Failure as failure:
        if is_new:
            target.disable()
            raise
        progress(failure.message)  # copying again must be possible while a node is down


def _require_one_generation(cluster: Cluster) -> None:
    if generations.has_next(cluster):
        raise Failure("Busy", "a blue/green upgrade is under way", ABORT_FIRST)


def _require_no_migration(cluster: Cluster) -> None:
    """`generations.create` would replace the password that a running migration uses."""
    with target_of(cluster) as target:
        if target.is_enabled() and _is_running(target):
            raise Failure("Busy", "a migration is under way", ABORT_FIRST)


def wait(target: Target) -> Json:
    """Return the status once the cluster has nothing left to do, or has had a problem for PROBLEM_S."""
    healthy_at = time.monotonic()
    printed_at = 0.0
    while True:
        state = target.call_with_retry("status")
        now = time.monotonic()
        problem = state.get("problem")
        if not problem:
            healthy_at = now
            if state["phase"] in ("none", "replicating"):
                return state
        elif now - healthy_at > PROBLEM_S or problem["code"] in ("MustCopyAgain", "ReverseSlotLost"):
            return state

        if now - printed_at > PRINT_EVERY_S:
            doing = problem["message"] if problem else state["step"] or state["phase"]
            progress(f"{time.strftime('%X')}  {report.copy_progress(state)}; {doing}")
            printed_at = now
        time.sleep(POLL_S)


def under_way(target: Target) -> Json:
    state = target.call_with_retry("status")
    if state["phase"] == "none":
        raise Failure("NoMigration", "no migration is under way", "Run `primacy migrate start`.")
    return state


def move_clients(cluster: Cluster, target: Target, verb: str, timeout_s: float) -> Json:
    """Run `switch` or `back`. From a switch on, the load balancers know both generations."""
    move = functools.partial(_move_once_backed_up, target, verb, timeout_s)
    if verb == "back" or target.cluster is cluster:
        return move()
    if under_way(target)["phase"] == "copying":
        hint = "`primacy migrate status` shows the progress."
        raise Failure("NotReady", "the migration is still copying", hint)

    # Registered before the switch, so that the health checks can follow the clients at once.
    generations.register_targets(cluster, (generations.CURRENT, generations.NEXT))
    try:
        return move()
    except Refused:
        with contextlib.suppress(Failure):
            state = target.call("status")
            if (state["phase"], state.get("clients_on")) == ("replicating", "source"):
                generations.register_targets(cluster, (generations.CURRENT,))
        raise


def _move_once_backed_up(target: Target, verb: str, timeout_s: float) -> Json:
    """The service refuses to bring the clients to a side without a backup. Then take one, and ask again."""
    move = functools.partial(target.request, verb, f"--timeout-s={timeout_s}")
    try:
        return move()
    except Refused as refused:
        if refused.name != "NoBackupYet":
            raise

    progress("Waiting for the target's first backup. The clients continue meanwhile")
    target.back_up()
    return move()


def end(
    cluster: Cluster, verb: str, yes: bool, source_is_gone: bool, waive: bool = False, keep_copy: bool = False
) -> Json:
    """Run `finish` or `abort`, or what an interrupted one has left undone. Without `yes`, return the plan."""
    is_generation = generations.has_next(cluster)
    with target_of(cluster) as target:
        is_halfway = is_generation and not target.is_enabled()  # `start` or an earlier run of this stopped
        state = {"phase": "none"} if is_halfway else target.call_with_retry("status")
        is_running = state["phase"] != "none"

        if is_running and not yes:  # otherwise the service decides
            _require_clients_on(state["clients_on"], verb)
        elif not is_running and is_generation:
            _require_clients_on(_side_with_clients(cluster, target.cluster), verb)
        elif not is_running and not target.is_enabled():
            if yes and generations.resume_retirement(cluster):
                return {}
            hint = (
                "There is nothing to end. If the end of a blue/green upgrade was cut short, run"
                " `primacy apply`."
            )
            raise Failure("NoMigration", "no migration is under way", hint)

        if not yes:
            return {"plan": list(report.ending(verb, state, is_generation, source_is_gone, waive, keep_copy))}

        waivers = {"--source-is-gone": source_is_gone, "--waive": waive, "--keep-copy": keep_copy}
        flags = [flag for flag, is_given in waivers.items() if is_given]
        result = target.request(verb, *flags) if is_running else {}
        target.disable()

    # A generation is stopped only after the service has ended, which needs both.
    if is_generation and verb == "finish":
        generations.after_finish(cluster)
    elif is_generation:
        generations.after_abort(cluster)
    return result


def _require_clients_on(side: str, verb: str) -> None:
    if side != ENDS_ON[verb]:
        move, other = ("switch", "abort") if verb == "finish" else ("back", "finish")
        hint = f"Run `primacy migrate {move}` first, or end the migration there with `{other}`."
        raise Failure("Refused", f"the clients are on the {side}", hint)


def _side_with_clients(old: Cluster, new: Cluster) -> str:
    """Ask the leases, when no migration is left to say which generation may be stopped."""
    for side, generation in (("target", new), ("source", old)):
        with contextlib.suppress(Failure, ValueError):
            status = json.loads(generation.on_any_node(STATUS).stdout)
            if status.get("holder") and status.get("clients"):
                return side
    hint = "See `primacy status`."
    raise Failure("PrimaryMissing", "neither generation has a primary with the clients", hint)
