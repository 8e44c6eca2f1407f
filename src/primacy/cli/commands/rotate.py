"""`primacy rotate`: new application passwords, host certificates, a certificate authority or an SSH key."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import click

from primacy.cli.cluster import operations, pair, safeguards
from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.remote import NODE_PROGRAM, Json, Refused, answer_of
from primacy.cli.console import consent
from primacy.cli.console.errors import Failure, Interrupted
from primacy.cli.console.text import printable, utc
from primacy.cli.playbook.run_ansible import play, playbook_argv
from primacy.cli.shared.failoverctl import AS_POSTGRES

SETTINGS = "/etc/primacy/rotation.json"
PROGRAM = (*AS_POSTGRES, NODE_PROGRAM, "rotate")
TIMEOUT_S = 600.0
PLAYBOOK = "rotate_certificates"
AUTHORITY = ("-e", "rotate_authority=true")
REPLACES = {
    "certificates": "the keys and certificates of all nodes and poolers",
    "authority": "the certificate authority, and the keys and certificates of all nodes and poolers",
}
AGAIN = "The current passwords still work. Remove the cause, and run this again."
# The primary's other events are only steps towards these.
EVENTS = {
    "password-published": "{role}: the secret now names {login}, with a new password."
    " The previous login works until the next rotation.",
    "password-copied": "{role}: the login {login} was copied from the partner's secret.",
    "password-repaired": "{role}: the password of {login} differed from the secret, and was set again.",
    "endpoint-not-tested": "{role}: not tested at {endpoint}, which refuses the current login too: {because}",
    "rotation-failed": "{role}: not rotated: {because}",
}


@click.command()
@click.argument(
    "what", type=click.Choice(["passwords", *REPLACES, "ssh-key"], case_sensitive=False), default="passwords"
)
@click.option("--role", "roles", multiple=True, metavar="NAME", help="Rotate only this role's password.")
@click.option(
    "--restart", is_flag=True, help="If the SSH key is lost: stop and start each host to give it one."
)
@consent.lose_slots_option
@consent.lose_unlogged_option
@pair.partner_option
@pair.extra_vars_option
@consent.previews_without_yes("Rotate. Without it, only show what would be done.")
@click.pass_obj
def rotate(
    cluster: Cluster,
    /,
    *,
    what: str,
    roles: Sequence[str],
    restart: bool,
    partner: Sequence[str],
    extra: Sequence[str],
    yes: bool,
    **losses: bool,
) -> None:
    """Rotate the passwords of the roles with rotate_days, the certificates, their CA, or the SSH key."""
    if restart and what != "ssh-key":
        raise click.UsageError("--restart applies only to ssh-key.")
    if any(losses.values()) and not restart:
        raise click.UsageError(
            "--lose-logical-slots and --lose-unlogged-rows apply only to ssh-key --restart."
        )
    if roles and what != "passwords":
        raise click.UsageError("--role applies only to passwords.")
    if (partner and what != "authority") or (extra and what not in REPLACES):
        raise click.UsageError("--partner applies only to the authority, and -e not to passwords or ssh-key.")
    if what == "passwords":
        _passwords(cluster, roles, yes)
    elif what == "ssh-key":
        from primacy.cli.hosts.ssh_key import rotation  # imports boto3
        from primacy.cli.hosts.switchover import Consent

        rotation.rotate(cluster, restarts=restart, consent=Consent(**losses), yes=yes)
    elif what == "authority" and (other := pair.partner_of(cluster, partner)):
        _authority_of_pair(cluster, other, extra, yes)
    else:
        _certificates(cluster, what, extra, yes)
    if not yes:
        click.echo("Nothing was changed. Add --yes to rotate.")


def _passwords(cluster: Cluster, roles: Sequence[str], yes: bool) -> None:
    primary = require_primary(cluster, "See `primacy status`.", STATUS_TIMEOUT_S)
    if not cluster.run(primary, ["test", "-e", SETTINGS]).ok:
        hint = "Set it in postgresql_roles, and run `primacy apply`."
        raise Failure("NotConfigured", "no role has rotate_days", hint)
    argv = [*PROGRAM, "now" if yes else "plan", *(f"--role={role}" for role in roles)]
    try:
        done = cluster.run(primary, argv, TIMEOUT_S)
    except Interrupted as lost:
        lost.hint = "The primary finishes an interrupted rotation. `primacy rotate` shows the current logins."
        raise

    try:
        answer = answer_of(done, "the rotation")
    except Refused as refused:
        _show(refused.answer)
        raise refused.with_hint(refused.hint or AGAIN) from None
    _show(answer)


def _show(answer: Json) -> None:
    worth_showing = (one for one in answer.get("events", ()) if one["event"] in EVENTS)
    events = (EVENTS[one["event"]].format_map(one["values"]) for one in worth_showing)
    for line in (*events, *_described(answer.get("plans", ()))):
        click.echo(printable(line))


def _described(plans: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    for plan in plans:
        due = utc(plan["due_at"]) if plan["due_at"] else "now"
        yield f"{plan['role']}: {plan['current']} since {utc(plan['rotated_at'])}; due {due}."
        yield f"  Would give {plan['next']} a new password and publish it. {plan['current']} keeps working."
        if plan["replaces_previous"]:
            yield f"  Clients that still log in as {plan['next']} would be refused."
        if plan["last_failure"]:
            yield f"  The last run failed: {plan['last_failure']}"


def _certificates(cluster: Cluster, what: str, extra: Sequence[str], yes: bool) -> None:
    name = cluster.name  # refuses an inventory without nodes, for which a playbook would succeed
    operations.require(cluster, f"rotate-{what}")
    options = (*extra, *AUTHORITY) if what == "authority" else extra
    if yes:
        with safeguards.guarded(lambda: safeguards.after_playbooks(cluster)):
            play(PLAYBOOK, cluster.inventory, *options, as_typed=True)
    else:
        click.echo(printable(f"Would replace {REPLACES[what]} of the cluster {name}, by running:"))
        click.echo(printable(f"  {shlex.join(playbook_argv(PLAYBOOK, cluster.inventory, *options))}"))


def _authority_of_pair(one: Cluster, other: Cluster, extra: Sequence[str], yes: bool) -> None:
    """Both trust the new CA before either uses it, and both use it before either drops the old one."""
    if not yes:
        names = f"{one.name} and {other.name}"
        click.echo(printable(f"Would replace {REPLACES['authority']} of {names}. The pair stays attached."))
        return
    other.reload()  # the first run checks only its own cluster
    needed = (host for host in other.hosts if host.group not in ("mon", "db_retired") and not host.is_replica)
    if stopped := ", ".join(host.name for host in needed if host.is_off or host.is_avoided):
        hint = "Nothing was changed. Start the instances in EC2, and run this again."
        raise Failure("RotationRefused", f"{stopped} of {other.name} would distrust a new authority", hint)
    runs = [(one, "trust"), (other, "trust,sign"), (one, "sign,drop"), (other, "drop")]
    for done, behind in ((one, other), (other, one)):
        new_key = _secret(behind, "next-ca.key")
        if new_key and not _secret(done, "next-ca.key") and _secret(done, "ca.key") == new_key:
            runs = [(behind, "drop")]  # an interrupted run has finished in one cluster
    with safeguards.guarded(lambda: safeguards.after_playbooks(one, other)):
        for cluster, steps in runs:
            options = (*extra, *AUTHORITY, "-e", f"rotate_pair_steps={steps}")
            play(PLAYBOOK, cluster.inventory, *options, as_typed=True)


def _secret(cluster: Cluster, name: str) -> bytes:
    file = cluster.secrets_dir / name
    return file.read_bytes() if file.is_file() else b""
