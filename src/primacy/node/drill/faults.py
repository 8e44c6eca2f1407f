"""The faults, as shell scripts for the victim. Each arms its own undoing before it does any harm.

The kernel expires the elements of an nftables set, and systemd runs a transient unit, even if the script is
killed. No fault outlasts a reboot. Power loss is not StopInstances, because a stopped instance cannot start
itself.
"""

from __future__ import annotations

TABLE = "inet primacy_drill"

_DROP = """\
trap 'nft delete table {table}' EXIT
nft -f - <<END
table {table}
delete table {table}
table {table} {{
    set cut {{ type nf_proto; timeout {hold_s}s; elements = {{ ipv4, ipv6 }}; }}
{chains}
}}
END
"""
_CHAIN = "    chain {0} {{ type filter hook {0} priority raw; {1} meta nfproto @cut drop; }}"
_FORWARDED = (("forward", ""),)
_ALL = (("prerouting", 'iifname != "lo"'), ("postrouting", 'oifname != "lo"'))
# Not a timer: --on-active counts from the start again after each `systemctl daemon-reload`.
_AGENT = """\
systemd-run --quiet --collect sh -c 'sleep {hold_s}; systemctl start failover-agent.service'
systemctl stop failover-agent.service
"""


def script(kind: str, hold_s: int, not_after: float) -> str:
    """Return the script of a fault. It does nothing after `not_after`, when the drill may have ended."""
    head = (
        f'set -e\n[ "$(date +%s)" -le {not_after:.0f} ] || {{ echo "too late for the drill" >&2; exit 1; }}\n'
    )
    if kind == "agent":
        return head + _AGENT.format(hold_s=hold_s)
    chains = "\n".join(_CHAIN.format(*hook) for hook in (_FORWARDED if kind == "nat" else _ALL))
    # Cut off first, so that no client or standby is told of the reboot.
    then = "reboot --force --no-sync --no-wtmp" if kind == "power-loss" else f"sleep {hold_s}"
    return f"{head}{_DROP.format(table=TABLE, hold_s=hold_s, chains=chains)}{then}\n"
