"""`./run demo`: build a cluster, then show a power loss, a rejoin and a switchover.

`./run cluster` (`provide`) and `./run measure` also build their clusters with `build`.
"""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from tempfile import TemporaryFile
from types import FrameType

from rich.console import Console

from ec2_lab.image import recipe
from ec2_lab.model import LabPaths
from ec2_lab.preview import image as preview
from rehearsal import everything, frozen
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.demos import estimate, stages
from rehearsal.demos.progress import ProgressReport
from rehearsal.demos.scenario import perform
from rehearsal.demos.svg import as_svg
from rehearsal.errors import BuildFailed, ClusterRunning, RehearsalError
from rehearsal.lab import Lab

LAB = "demo"
SPEC = ClusterSpec(nodes=3, mode="quorum")
ZONES = 3  # of inventory/lab
KEPT = LabPaths(LAB).images.parent / "runs"  # outlives the labs; holds Ansible logs, the plot and durations
DURATIONS = KEPT / "durations.json"
AFTER_BUILDING = ("power loss", "return", "handover", "removal")
INTERRUPTED = 130  # the exit status that shells give for Ctrl-C

Handler = signal.Handlers | Callable[[int, FrameType | None], object]


def demo(json_file: Path | None, svg_file: Path | None, verbose: bool) -> bool:
    """Run the demo. True if there was no split brain and no loss that the mode forbids."""
    lab = Lab(LAB)
    refuse_if_running(lab)
    story = foretell(SPEC, AFTER_BUILDING, verbose)
    with removing(lab, story):
        with story:
            start(lab, SPEC, story)
            build(Cluster(lab), SPEC, story)
            shown = perform(Cluster(lab), SPEC, story)
        picture = svg_file or beside(json_file) or KEPT / "demo.svg"
        picture.write_text(as_svg(shown.curve(), shown.moments(), shown.title()))
        if json_file is not None:
            json_file.write_text(json.dumps(shown.as_json(), indent=2) + "\n")
        print("", *shown.lines(), f"Plot saved to {picture}", "", sep="\n", flush=True)
    keep_durations(SPEC, story)
    return shown.ok


def provide(cluster: Cluster, spec: ClusterSpec, fresh: bool, verbose: bool) -> None:
    """`./run cluster`: start a copy of the matching frozen cluster, building it first if there is none."""
    refuse_if_running(cluster.lab)
    with nullcontext("") if fresh else frozen.reserved(spec) as name:
        refuse_if_running(cluster.lab)  # the process that we waited for may have started this lab
        _provide(cluster, spec, name, fresh, verbose)


def _provide(cluster: Cluster, spec: ClusterSpec, name: str, fresh: bool, verbose: bool) -> None:
    is_frozen = not fresh and frozen.is_usable(name)
    building = () if is_frozen else _building(spec)
    saving = () if fresh or is_frozen else ("freeze",)
    story = _foretell(spec, [*building, *saving, *(() if fresh else ("thaw",))], verbose)
    with removing(cluster.lab, story, only_if_interrupted=True):
        try:
            with story:
                if building:
                    start(cluster.lab, spec, story)
                    if "primacy_sns_topic" in spec.variables:
                        everything.prepare_account(cluster.lab)
                    build(cluster, spec, story)
                if saving:
                    story.begin("freeze", "saving a frozen copy, so that the next start is fast")
                    is_frozen = frozen.freeze(cluster, spec, name)
                if is_frozen:
                    story.begin("thaw", f"starting a copy of the frozen region {name}")
                    frozen.thaw(cluster, spec, name)
                    story.say("the cluster is healthy")
        except RehearsalError:
            story.say("the lab is left running for inspection; ./run clean removes it")
            raise
    keep_durations(spec, story)


def foretell(spec: ClusterSpec, afterwards: Iterable[str], verbose: bool) -> ProgressReport:
    """Print a time estimate for the build and the stages `afterwards`, and return the progress report."""
    return _foretell(spec, [*_building(spec), *afterwards], verbose)


def _building(spec: ClusterSpec) -> tuple[str, ...]:
    return (_first(spec), *stages.OF_PLAYBOOK)


def _foretell(spec: ClusterSpec, planned: Iterable[str], verbose: bool) -> ProgressReport:
    last = estimate.recall(DURATIONS, _kind(spec))
    loads = not _image(spec).is_dir()
    expected = estimate.expectation(planned, last)
    console = Console(stderr=True)
    console.print(
        estimate.foreword(sum(expected.values()), ran_here=bool(last), loads=loads), highlight=False
    )
    return ProgressReport(console, expected, verbose)


def keep_durations(spec: ClusterSpec, story: ProgressReport) -> None:
    """Save the stage durations for the next run's estimate."""
    estimate.remember(DURATIONS, _kind(spec), story.taken())


def start(lab: Lab, spec: ClusterSpec, story: ProgressReport) -> None:
    """Start the lab. Its output is shown only on failure or with --verbose."""
    stage = _first(spec)
    story.begin(stage, stages.words(stage, spec.nodes, ZONES))
    with TemporaryFile("w+") as words:
        try:
            lab.up(sys.stderr if story.verbose else words, spec.image_postgres, spec.pgdg)
        except BuildFailed:
            words.seek(0)
            story.say(words.read().strip())
            raise


def build(cluster: Cluster, spec: ClusterSpec, story: ProgressReport) -> None:
    """Run playbooks/site.yml and wait until the cluster is healthy."""
    KEPT.mkdir(parents=True, exist_ok=True)
    log = KEPT / f"{cluster.lab.name}-site.log"
    log.touch(mode=0o600)
    story.say(f"Ansible's output goes to {log}")
    tracker = stages.Tracker()

    def hear(heading: str) -> None:
        if stage := tracker.begun_by(heading, story.begun):
            story.begin(stage, stages.words(stage, spec.nodes, min(spec.nodes, ZONES)))
        if story.verbose:
            story.say(heading)

    cluster.play("site.yml", spec, hear, log)
    cluster.wait_until_healthy(spec.nodes)
    story.say("the cluster is healthy")


def beside(json_file: Path | None) -> Path | None:
    """Return the plot's path next to the JSON file, or None if that is not a regular file."""
    if json_file is None or json_file.is_relative_to("/dev"):
        return None
    return json_file.with_name(f"{json_file.stem}.svg")


@contextmanager
def removing(lab: Lab, story: ProgressReport, only_if_interrupted: bool = False) -> Iterator[None]:
    """Remove the lab when the block ends; with `only_if_interrupted`, only on SIGINT, SIGHUP or SIGTERM."""
    interrupted = False
    with _handling(signal.default_int_handler, signal.SIGTERM, signal.SIGHUP):
        try:
            yield
        except KeyboardInterrupt:
            interrupted = True
        finally:
            if interrupted or not only_if_interrupted:
                _remove(lab, story, "interrupted: " if interrupted else "")
    if interrupted:
        sys.exit(INTERRUPTED)


def _remove(lab: Lab, story: ProgressReport, why: str) -> None:
    # A second Ctrl-C would leave half of the lab behind.
    with _handling(signal.SIG_IGN, signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        try:
            story.begin("removal", f"{why}removing the lab and its hosts")
        finally:  # even if the terminal is gone
            lab.down()
        story.say("the lab is removed")


@contextmanager
def _handling(handler: Handler, *numbers: signal.Signals) -> Iterator[None]:
    """Install `handler` for these signals during the block. Ignored signals stay ignored, for `nohup`."""
    before = {number: signal.getsignal(number) for number in numbers}
    heard = [number for number in numbers if before[number] != signal.SIG_IGN]
    for number in heard:
        signal.signal(number, handler)
    try:
        yield
    finally:
        for number in heard:
            signal.signal(number, before[number])


def refuse_if_running(lab: Lab) -> None:
    if lab.is_up():
        raise ClusterRunning(
            f"a cluster is already running in the lab {lab.name}",
            hint=f"`./run lab --lab {lab.name} down` removes it. Check first that it is not in use.",
        )


def _first(spec: ClusterSpec) -> str:
    """Return the stage that starts the lab. The first start also builds the host image."""
    return "region" if _image(spec).is_dir() else "image"


def _image(spec: ClusterSpec) -> Path:
    if spec.image_postgres == preview.POSTGRES:
        return preview.folder()
    return LabPaths(LAB).images / recipe.content_hash(spec.image_postgres, spec.pgdg)


def _kind(spec: ClusterSpec) -> str:
    return stages.counted(spec.nodes, "node")
