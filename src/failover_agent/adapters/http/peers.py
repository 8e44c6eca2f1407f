"""Polls the other agents in the background, over persistent mTLS connections.

Each member has its own thread, so that an unreachable one never delays the others.
"""

from __future__ import annotations

import ssl
import threading
import time
from collections.abc import Callable, Mapping
from http import HTTPStatus
from pathlib import Path

import urllib3
from urllib3 import BaseHTTPResponse
from urllib3.exceptions import ConnectTimeoutError, HTTPError, ProtocolError, ReadTimeoutError

from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.adapters.http import relay_json
from failover_agent.adapters.http.identity import AgentConnection
from failover_agent.core import requests
from failover_agent.core.failover.seals import Seal, Sealed, counts_as_ack
from failover_agent.core.lease.promises import Promise
from failover_agent.core.lease.relay import RouteChange
from failover_agent.core.model import (
    LeaseItem,
    Member,
    NodeReport,
    NotListening,
    Overdue,
    PeerReport,
    Unknown,
    Version,
    WriteOutcome,
)
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.timings import ec2_timeout_s
from failover_agent.json_values import NotUnderstood, decode, decode_text, encode
from failover_agent.ports import Clock

CONNECT_S = 5.0  # a host without power accepts no connection: tell the operator soon
REJOIN_PAUSES_S = (0.0, 0.05, 0.15)  # the holder refuses until its next round has checked the sync set (S5)
SEAL_TIMEOUT_S = 5.0  # the peer stops its WAL receiver and reads its WAL before it responds
# A report stays current for the polling interval, plus the time of a request and one retry.
_TRIES = 2


def client_context(ca: Path, cert: Path, key: Path) -> ssl.SSLContext:
    """Return a client TLS context that trusts only the cluster's CA and verifies the peer's address."""
    context = ssl.create_default_context(cafile=str(ca))
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    # Python 3.13 requires key identifiers that a plain openssl CA omits; trust does not depend on them.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.load_cert_chain(str(cert), str(key))
    return context


def _why_silent(error: Exception) -> str:
    """Describe a failed request for `status` and alerts. urllib3's own text contains objects' addresses."""
    if isinstance(error, ConnectTimeoutError):  # also the base class of every other failure to connect
        return f"could not connect to its agent: {getattr(error.__cause__, 'strerror', None) or 'timed out'}"
    if isinstance(error, ReadTimeoutError):
        return "its agent did not answer in time"
    return f"{type(error).__name__}: {error}"


class _AgentPool(urllib3.HTTPSConnectionPool):
    ConnectionCls = AgentConnection


class HttpPeers:
    """Implements `ports.Peers`."""

    def __init__(
        self,
        me: str,
        others: tuple[Member, ...],
        *,
        port: int,
        context: ssl.SSLContext,
        clock: Clock,
        ask_s: float,
        request_timeout_s: float,
        lists_clients: bool = True,
        retry_s: float = 0.0,
    ) -> None:
        """Without `lists_clients`, reports omit the client connections, and prove no contact (R2, F6).

        `retry_s` is the pause after a failed poll; by default at most a request timeout.
        """
        self._lists_clients = lists_clients
        self._retry_s = retry_s or request_timeout_s
        self._me = me
        self._clock = clock
        self._ask_s = ask_s
        self._timeout_s = request_timeout_s
        self._slow_s = request_timeout_s + ec2_timeout_s(request_timeout_s)  # the peer calls EC2
        self._answer_s = _TRIES * request_timeout_s
        self._bounded = TimeoutPool("peer")
        self._lock = threading.Lock()
        self._last_reports: dict[str, PeerReport] = {}
        self._why = {member.name: "not asked yet" for member in others}  # unless the last request succeeded
        self._refusing: set[str] = set()
        self._epoch: Callable[[], int] = lambda: 0
        self._on_ack: Callable[[NodeReport, float], None] = lambda _report, _sent_at: None
        self._clients = {
            member.name: _AgentPool(
                member.address,
                port,
                ssl_context=context,
                retries=False,
                timeout=request_timeout_s,
                maxsize=self._bounded.most,
                member=member.name,
            )
            for member in others
        }
        self._stopped = False
        self._ask_now = {name: threading.Event() for name in self._clients}

    def start(self) -> None:
        """Start polling every member in the background."""
        for name in self._clients:
            threading.Thread(target=self._poll, args=(name,), name=f"peer-{name}", daemon=True).start()

    def stop(self) -> None:
        self._stopped = True
        self._wake_askers()

    def _wake_askers(self) -> None:
        for name in self._ask_now:
            self.ask_soon(name)

    def reports(self) -> Mapping[str, PeerReport | Unknown]:
        now = self._clock.now()
        with self._lock:
            return {name: self._current(name, now) for name in self._clients}

    def _current(self, name: str, now: float) -> PeerReport | Unknown:
        last_report = self._last_reports.get(name)
        if last_report is not None and now - last_report.at <= self._ask_s + self._answer_s:
            return last_report
        if name not in self._why:
            return Overdue(f"{name}: its agent has not answered yet")
        return Unknown(f"{name}: {self._why[name]}")

    def refusing(self) -> frozenset[str]:
        with self._lock:
            return frozenset(self._refusing)

    def ask(self, name: str) -> PeerReport | Unknown:
        return self._record_answer(
            name, self._get(name, lambda call: self._bounded.call(call, self._timeout_s))
        )

    def _record_answer(self, name: str, answer: PeerReport | Unknown) -> PeerReport | Unknown:
        with self._lock:
            (self._refusing.add if isinstance(answer, NotListening) else self._refusing.discard)(name)
            if isinstance(answer, PeerReport):
                self._last_reports[name] = answer
                self._why.pop(name, None)
            else:
                self._why[name] = answer.why
        return answer

    def announce_epoch(self, epoch: Callable[[], int], on_ack: Callable[[NodeReport, float], None]) -> None:
        self._epoch = epoch
        self._on_ack = on_ack

    def ask_rejoin(self, name: str) -> bool | Unknown:
        for pause_s in REJOIN_PAUSES_S:
            time.sleep(pause_s)
            answer = self._post(name, "/rejoin", {"name": self._me}, self._timeout_s)
            if isinstance(answer, Unknown) or answer.get("granted") is True:
                return answer if isinstance(answer, Unknown) else True
        return False

    def ask_vote(self, name: str, seal: Seal) -> str | Unknown:
        return _why_not(self._post(name, "/vote", encode(seal), self._timeout_s))

    def ask_seal(self, name: str, seal: Seal) -> Sealed | Unknown:
        answer = self._post(name, "/seal", encode(seal), SEAL_TIMEOUT_S)
        if isinstance(answer, Unknown):
            return answer
        try:
            sealed = decode(Sealed, answer.get("sealed"))
        except NotUnderstood as error:
            return Unknown(str(answer.get("why", error)))
        return sealed if sealed.name == name else Unknown(f"its address answers as {sealed.name}")

    def ask_promise(self, name: str, promise: Promise) -> str | Unknown:
        return _why_not(self._post(name, "/promise", encode(promise), self._timeout_s))

    def ask_heartbeat_key(self, name: str) -> bytes | None:
        """Fetch the key that signs our heartbeats to `name`; None if it does not respond or has none."""
        answer = self._post(name, "/pulse-key", {}, self._timeout_s)
        key = answer.get("key") if not isinstance(answer, Unknown) else None
        try:
            return bytes.fromhex(key) if isinstance(key, str) and key else None
        except ValueError:
            return None

    def ask_passwords(self, name: str) -> Mapping[str, object] | Unknown:
        """Fetch a member's passwords for the cluster's own roles."""
        answer = self._post(name, "/passwords", {}, self._timeout_s)
        if isinstance(answer, Unknown):
            return answer
        passwords = answer.get("passwords")
        return passwords if isinstance(passwords, dict) else Unknown(str(answer.get("why", "no passwords")))

    def relay_write(self, name: str, item: LeaseItem, only_if: Version) -> WriteOutcome:
        answer = self._post(
            name, "/relay/lease", relay_json.encode_write(item, only_if), self._timeout_s, again=False
        )
        return answer if isinstance(answer, Unknown) else relay_json.decode_outcome(answer)

    def relay_targets(self, name: str, vip: str) -> Mapping[str, str] | Unknown:
        answer = self._post(name, "/relay/routes", {"vip": vip}, self._slow_s)
        return answer if isinstance(answer, Unknown) else relay_json.decode_targets(answer)

    def relay_point(self, name: str, change: RouteChange) -> Unknown | None:
        timeout_s = min(self._slow_s, max(self._timeout_s, change.within_s))
        answer = self._post(name, "/relay/route", encode(change), timeout_s, again=False)
        if isinstance(answer, Unknown):
            return answer
        return None if answer.get("done") is True else Unknown(str(answer.get("why", answer)))

    def forward(
        self, name: str, request: OperatorRequest, within_s: float, *, again: bool
    ) -> Mapping[str, object] | Unknown:
        return self._post(name, requests.PATH, request.plain(), within_s, again=again)

    def stream(self, name: str, path: str, silent_s: float) -> BaseHTTPResponse:
        """Send a GET, and return the response unread. The caller closes it. Raises HTTPError."""
        return self._clients[name].request("GET", path, preload_content=False, timeout=silent_s)

    def wake(self, name: str) -> None:
        if name in self._clients:
            threading.Thread(
                target=self._post, args=(name, "/wake", {}, self._timeout_s), name=f"wake-{name}", daemon=True
            ).start()

    def ask_soon(self, name: str) -> None:
        """Poll `name` now, in the background, unless a request is already in progress."""
        self._ask_now[name].set()

    def ask_every(self, seconds: float) -> None:
        sooner = seconds < self._ask_s
        self._ask_s = seconds
        if sooner:
            self._wake_askers()

    def _poll(self, name: str) -> None:
        """Poll one member. Only it can block this thread, and its last report ages meanwhile."""
        ask_now = self._ask_now[name]
        while not self._stopped:
            ask_now.clear()
            answer = self._record_answer(name, self._get(name, lambda call: call()))
            ask_now.wait(min(self._ask_s, self._retry_s) if isinstance(answer, Unknown) else self._ask_s)

    def _get(
        self, name: str, made: Callable[[Callable[[], BaseHTTPResponse]], BaseHTTPResponse]
    ) -> PeerReport | Unknown:
        """Fetch a member's report. `made` runs the request."""
        client = self._clients.get(name)
        if client is None:
            return Unknown(f"{name} is not a member")
        holds = self._epoch()
        sent_at = self._clock.now()
        path = f"/status?holds={holds}" if self._lists_clients else "/status"
        try:
            response = made(lambda: client.request("GET", path))
            if response.status != HTTPStatus.OK:
                return Unknown(f"{name} answered with status {response.status}")
            report = decode_text(NodeReport, response.data)
        except (HTTPError, CallTimedOut, ValueError, NotUnderstood) as error:
            silence = NotListening if isinstance(error.__cause__, ConnectionRefusedError) else Unknown
            return silence(_why_silent(error))
        if report.name != name:
            return Unknown(f"its address answers as {report.name}")
        if counts_as_ack(report, holds):
            self._on_ack(report, sent_at)
        return PeerReport(report, self._clock.now())

    def _post(
        self, name: str, path: str, body: Mapping[str, object], timeout_s: float, *, again: bool = True
    ) -> Mapping[str, object] | Unknown:
        """Send a POST. `again`: it is idempotent, so retry if the persistent connection was closed."""
        client = self._clients.get(name)
        if client is None:
            return Unknown(f"{name} is not a member")
        bounds = urllib3.Timeout(connect=min(timeout_s, CONNECT_S), read=timeout_s)
        try:
            response = self._bounded.call(
                lambda: client.request("POST", path, json=dict(body), timeout=bounds), timeout_s
            )
            answer = response.json()
        except ProtocolError as error:  # the peer had closed the persistent connection
            if again:
                return self._post(name, path, body, timeout_s, again=False)
            return Unknown(f"{type(error).__name__}: {error}")
        except (HTTPError, CallTimedOut, ValueError) as error:
            return Unknown(f"{type(error).__name__}: {error}")
        return answer if isinstance(answer, dict) else Unknown("the response is not a JSON object")


def _why_not(answer: Mapping[str, object] | Unknown) -> str | Unknown:
    """Return the reason for refusing a vote or a promise; "" if the member agrees."""
    if isinstance(answer, Unknown):
        return answer
    why = answer.get("why_not")
    return why if isinstance(why, str) else Unknown(str(answer.get("why", answer)))
