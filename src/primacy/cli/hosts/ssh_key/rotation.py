"""One rotation: store a new key, authorize it, use it, and revoke all others.

Invariant: the secrets hold every key before a host gets it, and for as long as a host may have it. So any run
completes an interrupted one. It makes another key, because that run's may be exposed too.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from enum import Enum
from functools import partial
from pathlib import Path

from primacy.cli.cluster import operations, safeguards
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.console.errors import Failure, Unreachable, not_written, reported
from primacy.cli.console.text import note, progress, say
from primacy.cli.hosts import restart, switchover
from primacy.cli.hosts.ssh_key import delivery
from primacy.cli.hosts.ssh_key.keyring import Key, Keyring
from primacy.controller import aws, key_pair, stop_instance
from primacy.controller.secret_store import working_copy
from primacy.controller.secret_store.account import Account
from primacy.controller.secret_store.directory import STATE
from primacy_base.common.ownership import CLUSTER, Owner, tag_of
from primacy_base.common.wait import call_with_retry
from primacy_base.inventory import derived, ssh_keys

AGAIN = "Remove the cause, and run `primacy rotate ssh-key --yes` again."
RESTART = "If the key is lost, add --restart, which stops and starts the hosts that accept none."


class Access(Enum):
    """The way by which a host gets the key. Its value is the text of the plan."""

    SSH = "by SSH"
    STOPPED = "stopped; at its next boot, before sshd starts"
    LOCKED = "accepts no key of this controller; --restart stops and starts it"


def rotate(cluster: Cluster, *, restarts: bool, consent: switchover.Consent, yes: bool) -> None:
    """Raises Failure."""
    lock = operations.locked(cluster, "primacy rotate ssh-key", AGAIN) if yes else contextlib.nullcontext()
    with lock, reported(), aws.failing_as("AwsCallFailed", AGAIN):
        cluster.reload()
        try:
            rotation = Rotation(cluster, restarts, consent)
            rotation.plan(creates_directory=yes)
            if yes:
                rotation.perform()
        except OSError as error:
            raise not_written(cluster.secrets_dir, error, AGAIN) from None


class Rotation:
    """A host that fails holds up no other: the old key may be in the wrong hands."""

    def __init__(self, cluster: Cluster, restarts: bool, consent: switchover.Consent) -> None:
        self._cluster = cluster
        self._restarts = restarts
        self._ec2 = aws.client("ec2", cluster.region)
        self._restarter = restart.Restarter(cluster)
        self._consent = consent.with_settings(cluster.setting)
        self._keyring = Keyring(cluster.secrets_dir)
        self._pair_name = str(cluster.setting("primacy_iam_prefix") or cluster.name)
        self._access: dict[Host, Access] = {}
        self._logins: dict[Host, Key | None] = {}
        self._left: dict[str, str] = {}  # why a host may still accept an old key

        self._in_secrets_manager(working_copy.WorkingCopy.fetch)
        self._current = self._keyring.current()
        ours = [
            aws.where(f"tag:{CLUSTER}", cluster.name),
            aws.where("key-name", self._pair_name, cluster.name),
        ]
        self._launched = {
            one["InstanceId"]: one for one in aws.instances(self._ec2, Filters=[*ours, aws.NOT_TERMINATED])
        }
        tags = derived.tag_texts(cluster.setting("primacy_tags") or {})
        self._owner = Owner(cluster.name, cluster.region, tags)
        self._pair = key_pair.find(self._ec2, self._owner, self._pair_name)

    def plan(self, *, creates_directory: bool) -> None:
        """Find and print each host's way. Raises Failure if a rotation cannot work."""
        hosts = [host for host in self._cluster.hosts if self._uses_the_key(host)]
        self._refuse_old_keys(hosts)
        if creates_directory:
            self._keyring.create()

        for instance_id in self._launched.keys() - {host.instance_id for host in hosts}:
            name = tag_of(self._launched[instance_id], "Name")
            self._left[instance_id] = f"{name} ({instance_id}): it has the key, but is not in the inventory"
        self._on_each(hosts, self._find_access)

        say(f"The hosts of {self._cluster.name} get a new SSH key, and lose the old one:")
        ways = (f"{host.name}: {access.value}" for host, access in self._access.items())
        for line in sorted([*ways, *self._left.values()]):
            say(f"  {line}")
        if self._hosts(Access.LOCKED) and self._restarts:
            is_single = len(self._cluster.nodes) == 1
            say(f"Restarting the primary {'is an outage' if is_single else 'includes a switchover'}.")
            self._check_losses()
        elif not self._hosts(Access.SSH) and (self._left or self._hosts(Access.LOCKED)):
            hint = f"Check your connection, and that the secrets are current. {RESTART}"
            raise Failure(
                "RotationRefused", "this controller can log in to no host. Nothing was changed", hint
            )

    def _check_losses(self) -> None:
        try:
            loss = self._restarter.foresee(self._hosts(Access.LOCKED), self._consent)
        except Failure:  # the standbys may be locked too
            say("If the standbys lack a logical slot, the switchover needs --lose-logical-slots.")
            say("If unlogged tables have rows, it needs --lose-unlogged-rows.")
            return
        for line in loss.lines():
            say(line)
        self._consent.require(loss)

    def perform(self) -> None:
        if self._pair:
            self._keyring.keep(self._pair["PublicKey"])
        if self._current:
            self._keyring.keep(self._current.public, self._current.file)
        old = self._keyring.kept()
        if not old:
            note("neither the secrets nor EC2 know the old key; remove it from authorized_keys yourself")
        new = self._keyring.generate(self._cluster.name)
        self._in_secrets_manager(working_copy.WorkingCopy.store)

        progress("Authorizing the new key")
        self._on_each(self._hosts(Access.SSH, Access.STOPPED), partial(self._authorize, new))
        if not self._hosts(*Access):
            raise Failure("RotationFailed", f"no host took the new key:{self._reasons()}", AGAIN)

        progress("Switching to the new key")
        self._keyring.use(new)
        self._in_secrets_manager(working_copy.WorkingCopy.store)
        revoked = [key.public for key in old]
        for _, make in list(key_pair.changes(self._ec2, self._owner, self._pair_name, new.public, revoked)):
            make()

        progress("Revoking the old key")
        self._on_each(self._hosts(Access.SSH, Access.STOPPED), partial(self._revoke, new, old))
        self._restart_locked(new, old)
        self._finish(new)

    def _uses_the_key(self, host: Host) -> bool:
        if host.instance_id in self._launched or self._keyring.current_file in map(Path, host.ssh_arguments):
            return True
        note(f"{host.name} does not use the cluster's key, and is left as it is")
        return False

    def _refuse_old_keys(self, hosts: Sequence[Host]) -> None:
        if self._current:
            key_pair.refuse_revoked(self._ec2, self._owner, self._pair_name, self._current.public)
        old = {key.public for key in self._keys()}
        if self._pair:
            old.add(ssh_keys.key_in(self._pair["PublicKey"]))
        for host in hosts:
            if old.intersection(map(ssh_keys.key_in, ssh_keys.declared(host.public_keys))):
                message = (
                    f"{ssh_keys.SETTING} has the cluster's own key, which `primacy apply` would authorize"
                    " again"
                )
                raise Failure("RotationRefused", message, "Remove it from that list.")

    def _keys(self) -> Iterator[Key]:
        if self._current:
            yield self._current
        yield from self._keyring.kept()

    def _find_access(self, host: Host) -> None:
        if not host.is_off:
            for key in (*(key for key in self._keys() if key.file.is_file()), None):
                if delivery.accepts(host, key):
                    self._logins[host] = key
                    self._access[host] = Access.SSH
                    return
        if not host.instance_id:
            raise Unreachable(host.name, "it accepts no key of this controller")
        delivery.in_user_data(self._ec2, host)
        if not host.is_off and host.instance_id in self._launched:
            stop_instance.check(self._launched[host.instance_id])
        self._access[host] = Access.STOPPED if host.is_off else Access.LOCKED

    def _authorize(self, new: Key, host: Host) -> None:
        if self._access[host] is Access.STOPPED:
            both = [key.public for key in (self._current, new) if key]
            aws.once_visible(delivery.by_user_data, self._ec2, host, _request(host, new, []) | {"add": both})
            return
        delivery.by_ssh(host, self._logins[host], {"add": [new.public]})
        _verify(host, new, [])

    def _revoke(self, new: Key, old: Sequence[Key], host: Host) -> None:
        if self._access[host] is Access.STOPPED:
            delivery.by_user_data(self._ec2, host, _request(host, new, old))
            return
        delivery.by_ssh(host, new, _request(host, new, old))
        _verify(host, new, old)

    def _restart_locked(self, new: Key, old: Sequence[Key]) -> None:
        """Also starts what an interrupted run has stopped. A failure ends the run, to keep the rest up."""
        if not self._restarts:
            self._left |= {
                host.name: f"{host.name}: {Access.LOCKED.value}" for host in self._hosts(Access.LOCKED)
            }
            return

        def is_booting(error: Exception) -> bool:
            return isinstance(error, Unreachable)

        answering = [host.name for host in self._hosts(Access.SSH, Access.LOCKED)]
        with safeguards.guarded(self._restarter.left_stopped):
            hosts = [*self._restarter.interrupted(), *self._restarter.in_order(self._hosts(Access.LOCKED))]
            for host in dict.fromkeys(hosts):
                self._restarter.stop(host, answering, self._consent)
                delivery.by_user_data(self._ec2, host, _request(host, new, old))
                self._restarter.start(host)
                call_with_retry(partial(_verify, host, new, old), is_booting, restart.BOOT_S, restart.POLL_S)
                self._restarter.await_return(host)

    def _finish(self, new: Key) -> None:
        say(f"The cluster's SSH key is now {key_pair.fingerprint(new.public)}.")
        if self._cluster.setting("primacy_secrets") != "secrets-manager":
            say(f"Replace your other copies of {self._cluster.secrets_dir}.")
        if self._left:
            hint = "Once they answer, or are stopped or terminated, run `primacy rotate ssh-key --yes` again."
            raise Failure(
                "RotationIncomplete", f"these hosts may still accept the old key:{self._reasons()}", hint
            )
        self._keyring.forget_kept()
        self._in_secrets_manager(working_copy.WorkingCopy.store)

    def _reasons(self) -> str:
        return "".join(f"\n  {why}" for why in sorted(self._left.values()))

    def _hosts(self, *ways: Access) -> list[Host]:
        return [host for host, way in self._access.items() if way in ways and host.name not in self._left]

    def _on_each(self, hosts: Sequence[Host], work: Callable[[Host], None]) -> None:
        def attempt(host: Host) -> None:
            with reported(), aws.failing_as("AwsCallFailed", AGAIN, host.name):
                work(host)

        for host, failure in self._cluster.on_each(hosts, attempt):
            if failure:
                self._left[host.name] = failure.message

    def _in_secrets_manager(self, step: Callable[[working_copy.WorkingCopy], bool]) -> None:
        cluster = self._cluster
        if cluster.setting("primacy_secrets") == "secrets-manager":
            with working_copy.opened(
                Account(aws.session(cluster.region), cluster.name), cluster.secrets_dir
            ) as copy:
                step(copy)
        elif (cluster.secrets_dir / STATE).exists():
            message = (
                f"primacy_secrets is 'directory', but {cluster.secrets_dir} is a working copy of a secret"
            )
            raise Failure("SecretsMoved", message, "Set primacy_secrets: secrets-manager.")


def _request(host: Host, new: Key, old: Sequence[Key]) -> dict[str, list[str]]:
    declared = ssh_keys.declared(host.public_keys)
    return {"add": [new.public], "revoke": [key.public for key in old], "declared": declared}


def _verify(host: Host, new: Key, old: Sequence[Key]) -> None:
    """Try the keys, because sshd may read other files than those that were changed."""
    hint = "Check sshd's AuthorizedKeysFile, and that the image has cloud-init."
    if not delivery.accepts(host, new):
        raise Failure("RotationFailed", f"{host.name}: it does not accept the new key", hint)
    if any(delivery.accepts(host, key) for key in old if key.file.is_file()):
        raise Failure("RotationFailed", f"{host.name}: sshd finds the old key outside authorized_keys", hint)
