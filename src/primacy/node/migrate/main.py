"""`primacy-node migrate`: the service, and what `primacy migrate` runs on a node."""

from __future__ import annotations

import argparse
import functools
import os
import pwd
import signal
import sys
import threading
from pathlib import Path

from psycopg.conninfo import make_conninfo

from failover_agent import config, json_values, paths
from failover_agent.adapters.postgres.plan import SUPERUSER
from primacy.node import long_work
from primacy.node.arguments import Parser, not_understood
from primacy.node.backup import settings as backup_settings
from primacy.node.migrate import commands, generations, stall
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.recording import Recorder
from primacy.node.migrate.service import Service
from primacy.node.migrate.state import Options
from primacy.node.migrate.work import Node

RUN_DIR = Path("/run/failover-migration")
ENABLED = Path("/etc/systemd/system/multi-user.target.wants/failover-migration.service")  # until its end
LASTING = ("check", "start")  # they rehearse the copy of every schema, and outlive their connection


def node_of(settings: config.Config) -> Node:
    postgres = settings.postgres

    def address(options: Options) -> str:
        members = [member.address for member in settings.members if not member.replica]
        port = postgres.replication_port if options.generation else postgres.port
        return make_conninfo(host=",".join(members), port=port, sslmode="require")

    local = make_conninfo(host=str(postgres.socket_dir), port=postgres.port, user=SUPERUSER)
    gates = functools.partial(generations.gates, settings)
    other = settings.other_generation
    recorder = Recorder(backup_settings.PATH, other.number if other else 0)
    directories = (postgres.bin_dir, postgres.data_dir, postgres.socket_dir, RUN_DIR)
    program = "primacy --next-generation" if other and other.number < settings.generation else "primacy"
    return Node(local, *directories, address, gates, recorder, program)


def refuse_pair(settings: config.Config) -> None:
    """Raise MigrationFailed in a pair: logical replication would not survive a change of region."""
    if settings.source:
        hint = "Nothing was changed. See `primacy migrate status --physical`."
        raise MigrationFailed("Busy", "a physical migration is under way", hint)
    if settings.partner:
        message = f"{settings.cluster} has the partner {settings.partner.cluster}, and a pair cannot migrate"
        hint = "Nothing was changed. Read `primacy explain NotInAPair` before you run `region detach`."
        raise MigrationFailed("HasPartner", message, hint)


def _become_postgres() -> None:
    """Only root can read the agent's settings. The service gets a copy of them from systemd."""
    user = pwd.getpwnam(SUPERUSER)
    os.initgroups(user.pw_name, user.pw_gid)
    os.setgid(user.pw_gid)
    os.setuid(user.pw_uid)
    os.environ["HOME"] = user.pw_dir  # libpq looks for certificates there
    os.chdir("/")


def _parser() -> Parser:
    parser = Parser()
    parser.add_argument("--config", type=Path, default=config.DEFAULT_PATH, help="the agent's settings")
    verbs = parser.add_subparsers(dest="command", required=True)

    verbs.add_parser("run", help="the service")
    for command in (commands.check, commands.start, commands.status):
        verbs.add_parser(command.__name__, help=command.__doc__)

    request = verbs.add_parser("request", help=commands.request.__doc__)
    request.add_argument("verb", choices=("verify", "switch", "back", "finish", "abort"))
    request.add_argument("--timeout-s", type=float, default=commands.TIMEOUT_S, help="the longest pause")
    request.add_argument("--source-is-gone", action="store_true", help="end without the source")
    request.add_argument("--waive", action="store_true", help="--accept-definitions, or --no-verify")
    request.add_argument("--keep-copy", action="store_true", help="abort without dropping the copies")

    verbs.add_parser("follow", help=commands.follow.__doc__).add_argument("id")
    return parser


def _answer(node: Node, args: argparse.Namespace, stdin: str) -> commands.Json:
    if args.command in LASTING:
        options = json_values.decode_text(Options, stdin)
        with stall.guarded():
            return commands.check(node, options) if args.command == "check" else commands.start(node, options)
    if args.command == "request":
        return commands.request(
            node, args.verb, args.timeout_s, args.source_is_gone, args.waive, args.keep_copy
        )
    return commands.status(node) if args.command == "status" else commands.follow(node, args.id)


def main() -> commands.Json:
    """Run a command. The service never returns."""
    args = _parser().parse_args()
    settings = config.load(args.config)
    node = node_of(settings)
    is_lasting = args.command in LASTING
    if is_lasting or (args.command == "status" and not ENABLED.is_symlink()):
        refuse_pair(settings)

    # Read before the command detaches from its connection.
    stdin = sys.stdin.read() if is_lasting else ""
    if is_lasting and long_work.RUN_VARIABLE in os.environ:
        home = long_work.home_of(settings.run_dir / paths.CONTROL_SOCKET.name)
        long_work.detach(home, f"primacy migrate {args.command}")
    if os.geteuid() == 0:
        _become_postgres()

    if args.command == "run":
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # any step may be cut short
        Service(node).run(threading.Event())
        sys.exit()
    try:
        return _answer(node, args, stdin)
    except json_values.NotUnderstood as error:
        raise not_understood(str(error)) from None
