"""Events reach a real HTTP server at least once, in order, and once while all monitors are well."""

import json
import threading
import time
from dataclasses import asdict
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

import pytest
from tests.support import pair_status

from primacy.node.maintenance import Record
from primacy.node.monitor.alerts.tracking import Active, described
from primacy.node.monitor.events import deliver, notice_changes
from primacy.node.monitor.events.outbox import MOST, RESOLVED_AFTER_S, Outbox
from primacy.node.monitor.events.targets import Events, Rejected, configured
from primacy_base.common.errors import Failure

NODES = ("db1", "db2", "db3")
T0 = time.time() - 10_000
SLOT = described(Active("slot-stale", "db1", "<!channel>", "slot <!channel> is inactive", T0))
CHANGE = {
    **dict.fromkeys(("by", "reason", "without_primary_s")),
    "old": "db1",
    "new": "db2",
    "kind": "failover",
    "cause": "silent",
    "lost": {"text": "nothing"},
}


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status = 400 if body.get("state") == self.server.rejects else self.server.status
        if status == 200:
            self.server.received.append(body)
        self.send_response(status)
        self.end_headers()


@pytest.fixture
def receiver():
    with HTTPServer(("127.0.0.1", 0), Receiver) as server:
        server.status, server.received, server.rejects = 200, [], ""
        server.url = f"http://127.0.0.1:{server.server_port}/hidden"
        server.states = lambda: [event["state"] for event in server.received]
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


class Monitors:
    def __init__(self, folder, events):
        (self.target,), self.folder = configured(events), folder
        self.running = {}
        for node in NODES:
            self.start(node)

    def start(self, node):
        self.running[node] = Outbox(self.folder / node, "shop", [self.target.id], T0)

    def notice(self, at, *alerts, silent=(), changes=()):
        for late_s, outbox in enumerate(self.running.values()):
            outbox.notice({"alerts": alerts, "silent": silent}, {"changes": changes}, T0 + at + late_s)

    def deliver(self, turn_s=15):
        def ask(node, _path, target):
            return self.running[node].delivered(target) if node in self.running else None

        for node, outbox in self.running.items():
            config = SimpleNamespace(
                node=node, members=[SimpleNamespace(name=n, replica=False) for n in NODES]
            )
            deliver(SimpleNamespace(config=config, ask=ask), outbox, self.target, turn_s)


@pytest.fixture
def monitors(tmp_path, receiver):
    return Monitors(tmp_path, Events(webhook_url=receiver.url))


@pytest.mark.parametrize("promptly", [True, False])
def test_three_monitors_send_each_event_once_also_for_an_alert_that_returns(monitors, receiver, promptly):
    for at, alerts in [(10, [SLOT]), (20, []), (20 + RESOLVED_AFTER_S, []), (100, [SLOT]), (110, [SLOT])]:
        monitors.notice(at, *alerts)
        if promptly:
            monitors.deliver()
    monitors.deliver()

    assert receiver.states() == ["test", "firing", "resolved", "firing"]


def test_another_monitor_sends_in_its_turn_what_a_dead_one_did_not(monitors, receiver):
    monitors.deliver()
    monitors.notice(10, SLOT)
    del monitors.running["db1"]

    monitors.deliver(turn_s=100_000)
    assert receiver.states() == ["test"]
    monitors.deliver()
    assert receiver.states() == ["test", "firing"]


@pytest.mark.parametrize("status", [302, 429, 500])
def test_an_event_that_was_not_acknowledged_outlives_a_restart(monitors, receiver, status):
    receiver.status = status
    monitors.notice(10, SLOT)
    with pytest.raises(Failure, match=r"^NotDelivered: ") as failed:
        monitors.deliver()

    receiver.status = 200
    for node in NODES:
        monitors.start(node)
    monitors.deliver()

    assert receiver.states() == ["test", "firing"]
    assert "hidden" not in str(failed.value)


def test_a_crash_between_sending_and_recording_repeats_the_event_with_its_id(monitors, receiver):
    monitors.deliver()
    monitors.notice(10, SLOT)
    monitors.target.send(monitors.running["db1"].waiting(monitors.target.id)[0])

    monitors.start("db1")
    monitors.deliver()

    assert receiver.states() == ["test", "firing", "firing"]
    assert receiver.received[1]["id"] == receiver.received[2]["id"]


def test_the_alert_of_a_silent_node_is_not_resolved(monitors, receiver):
    monitors.notice(10, SLOT)
    for at in (20, 1000):
        monitors.notice(at, silent=["db1"])
    monitors.deliver()

    assert receiver.states() == ["test", "firing"]


def test_only_changes_of_the_primary_since_the_first_start_are_sent(monitors, receiver):
    changes = [{**CHANGE, "epoch": 3, "at": T0 + 5}, {**CHANGE, "epoch": 2, "at": T0 - 5}]
    for at in (10, 20):
        monitors.notice(at, changes=changes)
    monitors.deliver()

    assert [event.get("epoch") for event in receiver.received] == [None, 3]


def test_events_are_sent_although_they_cannot_be_saved(tmp_path, receiver):
    monitors = Monitors(tmp_path / "missing", Events(webhook_url=receiver.url))
    monitors.notice(10, SLOT)
    monitors.deliver()

    assert receiver.states() == ["test", "firing"]


def test_the_queue_is_bounded(monitors):
    monitors.notice(10, *({**SLOT, "subject": str(number)} for number in range(MOST + 5)))

    assert len(monitors.running["db1"].waiting(monitors.target.id)) == MOST


def test_a_name_cannot_mention_a_slack_channel(tmp_path, receiver):
    monitors = Monitors(tmp_path, Events(slack_url=receiver.url))
    monitors.notice(10, SLOT)
    monitors.deliver()

    assert "&lt;!channel&gt;" in receiver.received[1]["text"]


def test_an_alert_that_returns_is_sent_although_the_monitor_that_resolved_it_is_dead(monitors, receiver):
    monitors.deliver()
    monitors.notice(10, SLOT)
    db1 = monitors.running.pop("db1")
    monitors.deliver()
    monitors.running = {"db1": db1, **monitors.running}
    for at in (20, 20 + RESOLVED_AFTER_S):
        monitors.notice(at)
    monitors.deliver()

    del monitors.running["db1"]
    monitors.notice(1000, SLOT)
    monitors.deliver()

    assert receiver.states() == ["test", "firing", "resolved", "firing"]


def test_an_event_whose_content_is_rejected_is_kept_and_holds_back_no_other(monitors, receiver):
    receiver.rejects = "test"
    monitors.notice(10, SLOT)
    with pytest.raises(Rejected):
        monitors.deliver()
    assert receiver.states() == ["firing"]

    receiver.rejects = ""
    monitors.deliver()
    assert receiver.states() == ["firing", "test"]


def test_an_alert_that_was_rejected_is_still_resolved_after_it_has_fired(monitors, receiver):
    receiver.rejects = "firing"
    for at, alerts in [(10, [SLOT]), (20, []), (20 + RESOLVED_AFTER_S, [])]:
        monitors.notice(at, *alerts)
    with pytest.raises(Rejected):
        monitors.deliver()

    receiver.rejects = ""
    monitors.deliver()
    assert receiver.states() == ["test", "firing", "resolved"]


def test_a_change_that_no_monitor_recorded_is_sent_but_not_those_before_the_first_start(monitors, receiver):
    old, new = ({**CHANGE, "epoch": epoch, "at": None} for epoch in (2, 3))
    monitors.notice(10, changes=[old])
    monitors.notice(20, changes=[new, old])
    monitors.deliver()
    assert receiver.states() == ["test"]

    monitors.notice(1000, changes=[new, old])
    monitors.deliver()
    assert [event.get("epoch") for event in receiver.received] == [None, 3]


def test_dynamodb_is_read_only_while_an_epoch_is_unreported(monitors):
    outbox, status, reads = monitors.running["db1"], {"epoch": 2}, []

    def get(path):
        reads.append(status["epoch"])
        return {"changes": [{**CHANGE, "epoch": status["epoch"], "at": T0 - 5}]}

    for status["epoch"] in (2, 2, 3, 3):
        notice_changes(SimpleNamespace(status=lambda: status, get=get), outbox)

    assert reads == [2, 3]


def test_events_are_sent_after_a_clock_that_was_ahead_is_corrected(tmp_path, receiver):
    ahead_s = 86400
    monitors = Monitors(tmp_path, Events(webhook_url=receiver.url))
    monitors.running = {"db1": Outbox(tmp_path / "db1", "shop", [monitors.target.id], T0 + ahead_s)}
    monitors.notice(ahead_s, SLOT)
    monitors.deliver()

    for at in (20, 20 + RESOLVED_AFTER_S):
        monitors.notice(at, changes=[{**CHANGE, "epoch": 2, "at": T0 + 5}])
    monitors.notice(100, changes=[{**CHANGE, "epoch": 3, "at": T0 + 90}])
    monitors.deliver()

    assert receiver.states() == ["test", "firing", "resolved", "primary-changed"]


def test_a_new_writer_is_reported_once_when_it_has_taken_over_also_across_a_restart(monitors, receiver):
    def notice(at, state, term):
        for node in NODES:
            monitors.start(node)
            monitors.running[node].notice_writer(pair_status.partner(state, term=term), T0 + at)
        monitors.deliver()
        return receiver.states()

    assert notice(1, "standby", 2) == notice(2, "taking over", 3) == ["test"]
    assert notice(3, "writer", 3) == notice(4, "writer", 3) == ["test", "writer-changed"]
    assert (receiver.received[-1]["writer"], receiver.received[-1]["term"]) == ("shop", 3)


def test_each_event_of_maintenance_is_sent_once_also_after_a_restart(tmp_path, receiver):
    monitors = Monitors(tmp_path, Events(webhook_url=receiver.url))
    record = Record().with_event(T0 - 60, "finished", "before the target was set", "ann")
    for state in ("started", "failed", "started", "finished"):  # within one second
        record = record.with_event(T0 + 1, state, "updates", "ann")
        for node in NODES:
            monitors.start(node)
            monitors.running[node].notice_maintenance({"record": asdict(record)}, T0 + 2)
        monitors.deliver()

    states = [state.removeprefix("maintenance-") for state in receiver.states()]
    assert states == ["test", "started", "failed", "started", "finished"]
    assert receiver.received[-1]["text"] == "[shop] maintenance finished\nupdates"
