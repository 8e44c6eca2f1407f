"""The faults that `./run demo` injects while a client writes, and its final report."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from rehearsal.clients.history import Ack, longest_gap
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.demos.plot import BEFORE_S, Curve, Moment, as_text, curve, shown_after_s
from rehearsal.demos.progress import ProgressReport
from rehearsal.lab import Lab
from rehearsal.scenarios.steps import (
    ASYNC_WINDOW_S,
    StepResult,
    TestRun,
    result,
    switchover,
    wait_for_another,
)
from rehearsal.waiting import wait_until


@dataclass(frozen=True, slots=True)
class DemoResult:
    lost_power: StepResult
    handover: StepResult
    victim: str  # lost its power
    successor: str  # took over
    acks: list[Ack]
    versions: dict[str, str]

    @property
    def steps(self) -> tuple[StepResult, ...]:
        return self.lost_power, self.handover

    @property
    def ok(self) -> bool:
        return all(step.good for step in self.steps)

    def as_json(self) -> dict[str, object]:
        return {"steps": [step.as_json() for step in self.steps], "versions": self.versions, "ok": self.ok}

    def title(self) -> str:
        lost = self.lost_power.lost
        end = f"{lost} WRITES LOST" if lost else "no writes lost"
        return f"{self.victim} loses power: clients wait {self.lost_power.outage_s:.1f} s, {end}"

    def curve(self) -> Curve:
        return curve(self.acks, self.lost_power.began_at, self.lost_power.phases["first_write"])

    def moments(self) -> list[Moment]:
        """Return the events to mark on the plot. The takeover is omitted if no journal records it."""
        phases = self.lost_power.phases
        told = [Moment(0, f"{self.victim} loses power")]
        if taken := phases.get("claimed"):
            told.append(Moment(taken, f"{self.successor} takes over, after {taken:.1f} s"))
        return [*told, Moment(phases["first_write"], f"first write, after {phases['first_write']:.1f} s")]

    def lines(self) -> list[str]:
        """Format the report for an 80-column terminal."""
        acked, lost, double = (
            sum(getattr(s, name) for s in self.steps) for name in ("acked", "lost", "double")
        )
        return [
            self.title(),
            "",
            "acknowledged writes per second",
            *as_text(self.curve(), self.moments()),
            "",
            f"The switchover kept clients waiting for {self.handover.outage_s:.1f} s.",
            f"{acked} acknowledged writes, {f'{lost} LOST' if lost else 'none lost'}; "
            + (f"{double} CAME FROM A SECOND PRIMARY." if double else "no split brain."),
        ]


def perform(cluster: Cluster, spec: ClusterSpec, story: ProgressReport) -> DemoResult:
    """Cut the primary's power, let it rejoin as a standby, then switch over."""
    with Recorder(cluster.lab, cluster.app, cluster.nodes()) as recorder, ThreadPoolExecutor(1) as beside:
        story.say("starting a client that writes up to 100 times a second")
        calm_until = time.time() + BEFORE_S
        versions = beside.submit(read_versions, cluster.lab)
        run = TestRun(cluster, recorder, spec.nodes, _say_nothing, spec.profile, cluster.mode())
        victim = cluster.primary()
        versions.result()
        wait_until(calm_until)
        lost_power, successor = cut_power(run, victim, story)
        # Keep the switchover out of the plot.
        wait_until(lost_power.began_at + shown_after_s(lost_power.phases["first_write"]))
        target = cluster.successor()
        story.begin("handover", f"switching over from {successor} to {target}, as for planned maintenance")
        handover = switchover(run, to=target)
        story.say(f"{target} is the primary: clients waited {handover.outage_s:.1f} s")
        return DemoResult(lost_power, handover, victim, successor, recorder.acks(), versions.result())


def cut_power(run: TestRun, victim: str, story: ProgressReport) -> tuple[StepResult, str]:
    """Run `steps.power_loss` with the demo's messages, and also return the successor."""
    cluster, recorder = run.cluster, run.recorder
    story.begin("power loss", f"cutting the power of {victim}, the primary")
    fault_at = time.time()
    cluster.lab.fault("crash", victim)
    first_write = wait_for_another(run, victim, fault_at)
    successor = next(ack.node for ack in recorder.sent_since(fault_at) if ack.node != victim)
    gap = longest_gap(recorder.acks(), "writer", fault_at, first_write)
    assert gap is not None, "there are writes before the fault and after it"
    story.say(f"{successor} is the primary: clients waited {gap.seconds:.1f} s")
    powered_at = time.time()
    story.begin("return", f"powering {victim} on again")
    cluster.lab.fault("start", victim)
    rejoined_s = cluster.wait_until_streaming(victim, powered_at)
    story.say(f"{victim} has rejoined as a standby")
    return result("power_loss", run, fault_at, powered_at, rejoined_s, fault_at - ASYNC_WINDOW_S), successor


def read_versions(lab: Lab) -> dict[str, str]:
    node = lab.running("db")[0]
    return {
        "postgresql": lab.execute(node, "psql", "--version", check=False).strip(),
        "kernel": lab.execute(node, "uname", "-r", check=False).strip(),
        "agent": lab.execute(node, "failover-agent", "--version", check=False).strip(),
        "host": lab.execute(node, "sed", "-n", "s/^PRETTY_NAME=//p", "/etc/os-release", check=False).strip(
            ' "\n'
        ),
    }


def _say_nothing(_: str) -> None:
    """Discard the steps' own messages, which are meant for `./run measure`."""
