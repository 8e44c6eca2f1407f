"""Checks of the partner cluster and the witness. Until the pair is attached, a failure is only mentioned."""

from __future__ import annotations

import functools
from collections.abc import Callable

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres.access.logins import prove_login
from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.config import Config, PartnerPart
from failover_agent.core.model import LeaseItem, Server, Unknown
from failover_agent.core.regions.partner import SLOT_OWNER, PartnerAnswer
from failover_agent.core.replication.slots import slot_name
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import (
    AgentError,
    ConfigRefused,
    PartnerUnreachable,
    PostgresFailed,
    WitnessUnreachable,
)
from failover_agent.json_values import NotUnderstood, decode
from failover_agent.partner_wiring import make_partner_peers, open_witness
from failover_agent.plans import postgres_plan
from failover_agent.ports import witness
from primacy.node.ctl.doctor.checks import Check, Finding, attempt, attempt_all, errors_among, once
from primacy.node.ctl.doctor.cloud import API_TIMEOUT_S, client
from primacy.node.ctl.doctor.host import RUNS
from primacy.node.ctl.doctor.inspect_aws import prove_may_write

_SLOT = f"""
SELECT (SELECT setting::bigint FROM pg_settings WHERE name = 'max_slot_wal_keep_size'),
       coalesce((SELECT greatest(0, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
                                         ELSE pg_current_wal_lsn() END - restart_lsn)::bigint >> 20
                   FROM pg_replication_slots WHERE slot_name = '{slot_name(SLOT_OWNER)}'), 0)
"""  # noqa: S608  # of constants


class PartnerChecks:
    def __init__(self, config: Config, partner: PartnerPart, lease: Callable[[], LeaseItem | None]) -> None:
        self._config, self._partner, self._lease = config, partner, lease
        self._answers = once(self._ask_all)

    def checks(self) -> list[Check]:
        checks = {"partner": self._agents, "partner logins": self._logins, "witness": self._witness}
        if self._config.me.replica:  # it never leads, so the partner does not admit it
            del checks["partner logins"]
        else:
            checks["partner slot"] = self._slot
        return [Check(name, functools.partial(self._once_attached, check)) for name, check in checks.items()]

    def _once_attached(self, check: Callable[[], Finding]) -> Finding:
        result = attempt(check)
        finding = result if isinstance(result, Finding) else Finding("", (result,))
        if not finding.errors or ((item := self._lease()) and item.is_paired):
            return finding
        return Finding(f"not attached; {'; '.join(str(error.args[0]) for error in finding.errors)}")

    def _agents(self) -> Finding:
        """Check that each of the partner's agents answers, and knows this cluster as its partner."""
        answers = self._answers()
        found = [f"{name} {a.report.version}" for name, a in answers.items() if isinstance(a, PartnerAnswer)]
        return Finding(f"{', '.join(found)} answer" if found else "", errors_among(answers.values()))

    def _logins(self) -> Finding:
        """Check the replication port, the logins and the major version of each server that runs there."""
        plan = postgres_plan(self._config)
        running = [
            name
            for name, answer in self._answers().items()
            if isinstance(answer, PartnerAnswer)
            if isinstance(server := answer.report.server, Server) and server.state in RUNS
        ]
        pairs = [(name, role) for name in running for role in (REPLICATOR, REWINDER)]
        errors = errors_among(attempt_all(lambda pair: _check_login(plan, *pair), pairs))
        found = f"PostgreSQL {plan.version} on {', '.join(running)}" if running else "no server runs there"
        return Finding("" if errors else found, errors)

    def _slot(self) -> Finding:
        return Finding(slot_room(postgres_plan(self._config)))

    def _witness(self) -> Finding:
        """Check that this node may read the witness, as the writer must, and write it, as a takeover must."""
        table, store = self._partner.witness, open_witness(self._config)
        if table is None or store is None:
            return Finding("none: a writer that is cut off keeps writing after a takeover")
        where, item = f"table {table.table} in {table.region}", witness.read(store)
        if item is None or isinstance(item, Unknown):
            raise WitnessUnreachable.about(
                f"the witness, {where}",
                value=item.why if item else "it has no item",
                expected="the pair's term",
                hint=WitnessUnreachable.remedy,
            )
        key = witness.partition_key(self._config.cluster, self._partner.cluster)
        prove_may_write(client("dynamodb", table.region, table.endpoint_url), table.table, key)
        return Finding(f"{where} names term {item.term}; dynamodb:Query, PutItem")

    def _ask_all(self) -> dict[str, PartnerAnswer | AgentError]:
        names = sorted(self._partner.addresses())
        return dict(zip(names, attempt_all(self._ask, names), strict=True))

    def _ask(self, name: str) -> PartnerAnswer:
        arguments = {"step": "look", "from": self._config.cluster, "for": self._partner.cluster}
        try:
            peers = make_partner_peers(self._config, SystemClock())
            assert peers is not None, "there is a partner"
            response = peers.forward(name, OperatorRequest("region", arguments), API_TIMEOUT_S, again=True)
            if not isinstance(response, Unknown) and response.get("ok"):
                return decode(PartnerAnswer, response["answer"])
            why = response.why if isinstance(response, Unknown) else str(response.get("why"))
        except (OSError, NotUnderstood) as error:  # the `certificate` check explains the former
            why = str(error)
        raise PartnerUnreachable.about(
            f"agent of {name} at {self._partner.addresses()[name]}:{self._config.peers.port}",
            value=why,
            expected="an answer",
            hint=PartnerUnreachable.remedy,
        )


def _check_login(plan: PostgresPlan, name: str, role: str) -> None:
    if (version := prove_login(plan, name, role)) != plan.version:
        raise ConfigRefused.about(
            f"PostgreSQL on {name}",
            value=f"version {version}",
            expected=f"version {plan.version}, as here",
            hint="Physical replication needs one major version. Rebuild the standby cluster.",
        )


def slot_room(plan: PostgresPlan) -> str:
    """Compare `max_slot_wal_keep_size` with what the free space lets the partner's slot retain."""
    try:
        limit_mib, retained_mib = LocalSql(plan).do(_SLOT, API_TIMEOUT_S) or (0, 0)
    except PostgresFailed:  # the check `postgresql` reports that
        return "not compared: PostgreSQL does not answer"
    room_mib = ((space.free_bytes(plan.wal_dir) >> 20) + retained_mib) // 2
    if 0 <= limit_mib <= room_mib:
        return f"retains {retained_mib} of at most {limit_mib} MiB, for which there is room"
    limit = f"{limit_mib} MiB" if limit_mib >= 0 else "unlimited"
    return (
        f"max_slot_wal_keep_size is {limit}, but the slot is given up at about {room_mib} MiB, which is half"
        " of the free space. Grow the volumes to outlast a longer outage of the partner"
    )
