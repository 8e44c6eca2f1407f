"""The alert on the Prometheus of mon1, which the monitors know to be alive because it scrapes them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs
from primacy_base.common.units import duration

HOST = "mon1"
# The playbooks write it once Prometheus is verified, and delete it before they stop Prometheus.
ADDRESS_FILE = Path("/etc/primacy-prometheus-address")


class Scrapes:
    """All times are monotonic. `scraped_at` has the last scrape by address; the API fills it."""

    def __init__(self, scraped_at: Mapping[str, float], address_file: Path = ADDRESS_FILE) -> None:
        self._scraped_at, self._address_file = scraped_at, address_file
        self._address, self._expected_since = "", 0.0

    def age_s(self, now: float) -> float | None:
        """Return the time since mon1 scraped this monitor; None if it never has."""
        at = self._scraped_at.get(self._address)
        return None if at is None else now - at

    def read(self, of_peers: Iterable[float | None], now: float) -> Json:
        """Return the facts, given the peers' `age_s`. They are empty without mon1. Raises OSError."""
        try:
            address = self._address_file.read_text().strip()
        except FileNotFoundError:
            address = ""
        if address != self._address:
            self._address, self._expected_since = address, now
        ages = [age for age in (self.age_s(now), *of_peers) if age is not None]
        return {"age_s": min(ages, default=None), "expected_s": now - self._expected_since} if address else {}


@needs("scrapes")
def prometheus_down(_seen: Seen, scrapes: Json, limit_s: float) -> Findings:
    if not scrapes or (scrapes["age_s"] is not None and scrapes["age_s"] <= limit_s):
        return []
    if scrapes["expected_s"] <= limit_s:  # this monitor has just started
        return None
    silent_s = scrapes["age_s"] or scrapes["expected_s"]
    return [Finding(HOST, f"{HOST} has not scraped any node for {duration(silent_s)}")]


ALERTS = (
    Alert(
        "prometheus-down",
        "warning",
        "Prometheus is down, so nothing would report the loss of all nodes",
        "Start the instance mon1, or read `primacy logs --node mon1`.",
        "prometheus-is-down",
        prometheus_down,
        threshold=600,  # longer than a reboot of mon1 or a change of its instance type
        unit="s",
        shared=True,
    ),
)
