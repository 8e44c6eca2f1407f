"""`failover-agent`: the daemon, under systemd with Type=notify and WatchdogSec."""

# ruff: noqa: E402
from __future__ import annotations

import gc

gc.disable()  # imports create no garbage, and collecting during them costs a tenth of the startup time

import os
import signal
import sys
from pathlib import Path

import click

from failover_agent import config as configuration
from failover_agent.adapters.linux.memory import lock_pages
from failover_agent.errors import AgentError
from failover_agent.version import own_version
from failover_agent.wiring import Wired, open_listeners, wire
from primacy_base.common.threads import use_small_stacks

gc.freeze()  # never scan those objects later either: it could delay a failover
gc.enable()


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--config",
    "path",
    type=click.Path(path_type=Path),
    default=configuration.DEFAULT_PATH,
    show_default=True,
    help="The configuration file.",
)
@click.version_option(own_version(), message="%(version)s")
def main(path: Path) -> None:
    """Run this node's failover agent, which works with the others to keep exactly one writable primary."""
    use_small_stacks()
    try:
        config = configuration.load(path)
        wired = wire(config, own_version())
        open_listeners(config, wired)
    except AgentError as error:
        click.echo(str(error), err=True)
        sys.exit(1)

    lock_pages()
    live(wired)


def live(wired: Wired) -> None:
    """Run until SIGTERM. PostgreSQL, the gate and the lease stay as they are for the next agent process."""
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: wired.agent.stop())
    wired.agent.run()
    # The kernel does all remaining cleanup, and every second counts until the next process renews
    # the lease, so exit without waiting for the listeners' threads.
    sys.stdout.flush()
    os._exit(0)


if __name__ == "__main__":
    main()
