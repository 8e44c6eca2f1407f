"""Creates a data directory: with initdb on the first node, with pg_basebackup on the others.

Both work next to the data directory and replace it only when complete. The old one is kept (N5).
"""

from __future__ import annotations

import contextlib
import re
import shutil
import time
from pathlib import Path

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.logins import is_wrong_password, refused
from failover_agent.adapters.postgres.data_dir import tablespaces
from failover_agent.adapters.postgres.data_dir.interrupted import forget_rewind
from failover_agent.adapters.postgres.plan import (
    REPLICATOR,
    RESERVED_FOR,
    RESERVES_SINCE,
    REWINDER,
    SUPERUSER,
    PostgresPlan,
)
from failover_agent.adapters.postgres.rebuild import slot_wal, space
from failover_agent.adapters.postgres.rebuild.transfer import Transfer
from failover_agent.adapters.postgres.server import settings
from failover_agent.errors import DataDirectoryRefused, PostgresFailed
from failover_agent.killpoints import crash_point
from failover_agent.ports import Progress
from primacy_base.common import files, programs
from primacy_base.common.scram import scram_verifier

INIT_STALL_S = 300.0
# A line with a severity is the primary's message, about its own volume.
_NO_SPACE_HERE = re.compile(r"^(?!.*(ERROR|FATAL|PANIC):).*(No space left|Disk quota exceeded)", re.M)
_BUILTIN_LOCALES_SINCE = 17

# The functions that pg_rewind needs to run without a superuser (see "Notes" in its documentation).
REWIND_FUNCTIONS = (
    "pg_ls_dir(text, boolean, boolean)",
    "pg_stat_file(text, boolean)",
    "pg_read_binary_file(text)",
    "pg_read_binary_file(text, bigint, bigint, boolean)",
)


def init(plan: PostgresPlan, progress: Progress) -> None:
    """Run initdb. Raises DataDirectoryRefused if data exists, PostgresFailed if a program fails."""
    if plan.data_dir.exists() and any(plan.data_dir.iterdir()):
        raise DataDirectoryRefused(
            f"{plan.data_dir} is not empty", hint="Move it aside if you want a new cluster."
        )
    place = fresh_place(plan, "init")
    progress("initdb")
    # The builtin provider's collation never changes with the C library: no reindexing after an upgrade.
    locale = (
        ("--locale-provider=builtin", "--builtin-locale=C.UTF-8")
        if plan.version >= _BUILTIN_LOCALES_SINCE
        else ()
    )
    _must(
        plan,
        (
            plan.program("initdb"),
            f"--pgdata={place}",
            "--data-checksums",
            "--auth-local=peer",
            "--auth-host=scram-sha-256",
            f"--username={SUPERUSER}",
            "--encoding=UTF8",
            "--locale=C.UTF-8",
            *locale,
        ),
    )
    progress("creating the cluster's own roles")
    create, grants = role_statements(plan)
    single_user(plan, place, [*create, *grants])
    settings.put_standby_signal(plan, place)
    take_place(plan, place)


def role_statements(plan: PostgresPlan) -> tuple[list[str], list[str]]:
    """Return the statements that create the cluster's own roles, and those that grant their privileges."""
    replicator, rewinder = (
        scram_verifier(settings.read_secret(path)) for path in (plan.replication_secret, plan.rewind_secret)
    )
    create = [
        f"CREATE ROLE {REPLICATOR} LOGIN REPLICATION PASSWORD '{replicator}'",
        f"CREATE ROLE {REWINDER} LOGIN PASSWORD '{rewinder}'",
    ]
    grants = [
        f"GRANT EXECUTE ON FUNCTION pg_catalog.{function} TO {REWINDER}" for function in REWIND_FUNCTIONS
    ]
    if plan.version >= RESERVES_SINCE:
        grants.append(f"GRANT {RESERVED_FOR} TO {REPLICATOR}, {REWINDER}")
    return create, grants


def single_user(
    plan: PostgresPlan, data_dir: Path, statements: list[str], config_file: Path | None = None
) -> None:
    """Run statements on a single-user server, to which no client can connect."""
    argv = session.single_user(plan, data_dir, "postgres", config_file)
    done = _run(plan, argv, stdin="".join(f"{statement};\n" for statement in statements))
    # It exits with 0 even if a statement failed.
    wrong = [line for line in done.err.splitlines() if re.search(r"\b(ERROR|FATAL|PANIC):", line)]
    if not done.ok or wrong:
        raise PostgresFailed(
            f"single-user PostgreSQL: {wrong[0] if wrong else done.error_line()}",
            hint="See the program's message above, and check the disk.",
        )


def clone(plan: PostgresPlan, upstream: str, progress: Progress) -> None:
    """Clone `upstream`. Raises PostgresFailed or NoRoomForClone, leaving the data directory unchanged."""
    settings.write_passfile(plan)
    tablespaces.create_on_data_volume(plan, upstream)
    size_bytes = space.require_for_clone(plan, upstream)
    locations = tablespaces.to_copy(plan, upstream)
    place = fresh_place(plan, "clone", locations)
    # This name is never a synchronous standby: an unfinished clone must not acknowledge commits (S5).
    source = session.for_transfer(plan, upstream, REPLICATOR, f"clone-{plan.node}", size_bytes=size_bytes)
    progress("clone")

    argv = (
        plan.program("pg_basebackup"),
        f"--pgdata={place}",
        f"--dbname={source}",
        "--wal-method=stream",
        "--checkpoint=fast",
        "--no-password",
        "--progress",
        *plan.sync_option,
        *tablespaces.copy_options(locations, moment_of(place)),
    )
    try:
        done = Transfer(lambda text: progress(f"clone {text}")).run(argv, plan.user)
    except programs.TookTooLong as error:
        remove_unfinished(place, locations)
        raise PostgresFailed(
            f"clone of {upstream}: {error}",
            hint=f"The agent retries. Check the volumes of {plan.node} and {upstream} in EC2.",
        ) from error
    if not done.ok:
        remove_unfinished(place, locations)
    if not done.ok and _NO_SPACE_HERE.search(done.err):
        raise space.record_outgrown(plan, upstream, locations)
    if is_wrong_password(done.err):
        raise refused(REPLICATOR, upstream, plan.replication_secret, done.err)
    if not done.ok:
        raise PostgresFailed(
            f"pg_basebackup from {upstream}: {done.error_line()}",
            hint=f"Check the free space next to {plan.data_dir}, and pg_hba.conf and the gate on {upstream}.",
        )
    slot_wal.add_to_clone(plan, upstream, place, progress)
    settings.drop_foreign_settings(plan, upstream, place)
    settings.put_standby_signal(plan, place)
    take_place(plan, place)
    forget_rewind(plan)


def remove_unfinished(place: Path, locations: tuple[Path, ...]) -> None:
    """Remove a failed copy, which may have filled a volume that the old data still needs."""
    shutil.rmtree(place, ignore_errors=True)
    for location in locations:
        tablespaces.remove_unfinished(location)


def utc_name() -> str:
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())


def fresh_place(plan: PostgresPlan, what: str, locations: tuple[Path, ...] = ()) -> Path:
    """Create an empty directory next to the data directory, after removing those of earlier attempts.

    `locations` are the tablespaces that will be copied.
    """
    parent = plan.data_dir.parent
    for old in parent.glob(f"{plan.data_dir.name}.{what}-*"):
        shutil.rmtree(old, ignore_errors=True)
    # The timestamp names all that this copy creates or keeps; a small database may be copied twice a second.
    while True:
        moment = utc_name()
        kept = (parent / f"{plan.data_dir.name}.kept-{moment}", *tablespaces.kept_at(locations, moment))
        if not any(path.exists() for path in kept):
            break
        time.sleep(0.1)  # wait for the next second
    place = parent / f"{plan.data_dir.name}.{what}-{moment}"
    try:
        if not parent.exists():
            parent.mkdir(mode=0o700)
            settings.give_to_postgres(plan, parent, 0o700)
        place.mkdir(mode=0o700)
        settings.give_to_postgres(plan, place, 0o700)
    except OSError as error:
        raise PostgresFailed(
            f"{place}: {error.strerror or error}", hint="Is the data volume mounted?"
        ) from error
    return place


def moment_of(place: Path) -> str:
    """Return the timestamp in the name of a directory from `fresh_place`."""
    return place.name.rpartition("-")[2]


def take_place(plan: PostgresPlan, place: Path) -> None:
    """Make `place` the data directory, and move the old one aside. This is the commit point."""
    crash_point("copied-before-place")
    try:
        with contextlib.suppress(OSError):
            plan.data_dir.rmdir()  # an empty one is not worth keeping
        if plan.data_dir.exists():
            plan.data_dir.rename(plan.data_dir.with_name(f"{plan.data_dir.name}.kept-{moment_of(place)}"))
        crash_point("aside-before-place")
        place.rename(plan.data_dir)
        files.sync_directory(plan.data_dir.parent)
        crash_point("placed-before-tablespaces")
    except OSError as error:
        raise PostgresFailed(f"cannot move {place} into place: {error}", hint="Check the volume.") from error
    tablespaces.settle(plan)


def _must(plan: PostgresPlan, argv: tuple[str, ...]) -> None:
    done = _run(plan, argv)
    if not done.ok:
        raise PostgresFailed(
            f"{Path(argv[0]).name}: {done.error_line()}",
            hint="See the program's message above, and check the disk.",
        )


def _run(plan: PostgresPlan, argv: tuple[str, ...], stdin: str = "") -> programs.Finished:
    try:
        return programs.run(argv, stdin=stdin, timeout_s=programs.Stall(INIT_STALL_S), user=plan.user)
    except (programs.TookTooLong, OSError) as error:
        raise PostgresFailed(f"{Path(argv[0]).name}: {error}", hint="Is PostgreSQL installed?") from error
