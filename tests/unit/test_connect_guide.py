"""How a client should connect is said once: guide, service file of the hosts and rehearsal agree."""

from __future__ import annotations

import re
import socket
from pathlib import Path

import yaml

from rehearsal.clients import echo

ROOT = Path(__file__).parents[2]
SOCKET_OPTIONS = {
    "keepalives_idle": socket.TCP_KEEPIDLE,
    "keepalives_interval": socket.TCP_KEEPINTVL,
    "keepalives_count": socket.TCP_KEEPCNT,
}


def advised() -> dict[str, str]:
    """The table of docs/how-to/connect.md, by parameter."""
    found = {}
    for line in (ROOT / "docs/how-to/connect.md").read_text().splitlines():
        if line.startswith("| `"):
            names, values = line.split("|")[1:3]
            for name, value in zip(re.findall(r"`(\w+)`", names), values.split(","), strict=True):
                found[name] = value.replace("(ms)", "").strip(" `")
    return found


def test_the_service_of_our_application_hosts_is_what_the_guide_advises() -> None:
    template = (ROOT / "roles/app_host/templates/pg_service.conf.j2").read_text()

    written = dict(line.split("=", 1) for line in template.splitlines() if re.match(r"\w+=", line))

    assert {name: written.get(name) for name in advised()} == advised()


def test_the_rehearsals_control_gives_up_as_its_clients_do() -> None:
    set_to = {option: str(value) for _level, option, value in echo.OPTIONS}

    assert {name: set_to[option] for name, option in SOCKET_OPTIONS.items()} == {
        name: advised()[name] for name in SOCKET_OPTIONS
    }


def test_nothing_of_ours_counts_a_slow_server_or_client_as_dead() -> None:
    """Linux ends a connection after tcp_user_timeout also while the other side answers and only rests."""
    ours = [*(ROOT / "roles").rglob("*.j2"), *(ROOT / "src/failover_agent/adapters/postgres").glob("*.py")]

    assert [path for path in ours if re.search(r"tcp_user_timeout\s*=", path.read_text())] == []
    assert socket.TCP_USER_TIMEOUT not in [option for _level, option, _value in echo.OPTIONS]


def test_no_host_of_ours_gives_up_after_one_unanswered_window_probe() -> None:
    """A server that does not read answers at most two probes a second, and Linux sends the first faster."""
    app, base = (
        yaml.safe_load((ROOT / f"roles/{role}/defaults/main.yml").read_text())
        for role in ("app_host", "host_base")
    )

    assert app["app_host_tcp_retries2"] == 15
    assert base["host_base_sysctls"]["net.ipv4.tcp_retries2"] >= 5
