"""`./run demo`: a cluster from nothing, a power loss, the way back, a switchover.

`./run cluster` (`provide`) and `./run measure` build their clusters with `build`, too.
"""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryFile
from types import FrameType

from rich.console import Console

from ec2_lab.image import recipe
from ec2_lab.model import LabPaths
from rehearsal import frozen
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.demos import estimate, stages
from rehearsal.demos.progress import Story
from rehearsal.demos.scenario import perform
from rehearsal.demos.svg import as_svg
from rehearsal.errors import BuildFailed, ClusterRunning, RehearsalError
from rehearsal.lab import Lab

LAB = "demo"
SPEC = ClusterSpec(nodes=3, mode="quorum")
ZONES = 3  # of inventory/lab
KEPT = LabPaths(LAB).images.parent / "runs"  # outlives the labs: their playbooks' output, the plot, durations
DURATIONS = KEPT / "durations.json"
AFTER_BUILDING = ("power loss", "return", "handover", "removal")
INTERRUPTED = 130  # the exit status that shells give for Ctrl-C

Handler = signal.Handlers | Callable[[int, FrameType | None], object]


def demo(json_file: Path | None, svg_file: Path | None, verbose: bool) -> bool:
    """Run the demonstration; True when no id was acknowledged twice and none lost beyond the mode."""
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
        print("", *shown.lines(), f"The plot as a picture: {picture}", "", sep="\n", flush=True)
    keep_durations(SPEC, story)
    return shown.ok


def provide(cluster: Cluster, spec: ClusterSpec, fresh: bool, verbose: bool) -> None:
    """`./run cluster`: start a copy of the frozen cluster that fits, after building it if there is none."""
    refuse_if_running(cluster.lab)
    name = frozen.name_of(spec)
    is_frozen = not fresh and frozen.is_usable(name)
    building = () if is_frozen else _building(spec)
    saving = () if fresh or is_frozen else ("freeze",)
    story = _foretell(spec, [*building, *saving, *(() if fresh else ("thaw",))], verbose)
    with removing(cluster.lab, story, only_if_interrupted=True):
        try:
            with story:
                if building:
                    start(cluster.lab, spec, story)
                    build(cluster, spec, story)
                if saving:
                    story.begin("freeze", "saving a copy, so that the next cluster need not be built")
                    is_frozen = frozen.freeze(cluster, spec, name)
                if is_frozen:
                    story.begin("thaw", f"starting a copy of the frozen region {name}")
                    frozen.thaw(cluster, spec, name)
                    story.say("the cluster is healthy")
        except RehearsalError:
            story.say("left as it is for a look; ./run clean removes it")
            raise
    keep_durations(spec, story)


def foretell(spec: ClusterSpec, afterwards: Iterable[str], verbose: bool) -> Story:
    """Say how long building this and `afterwards` will take; returns the story that goes on from there."""
    return _foretell(spec, [*_building(spec), *afterwards], verbose)


def _building(spec: ClusterSpec) -> tuple[str, ...]:
    return (_first(spec), *stages.OF_PLAYBOOK)


def _foretell(spec: ClusterSpec, planned: Iterable[str], verbose: bool) -> Story:
    last = estimate.recall(DURATIONS, _kind(spec))
    loads = not _image(spec).is_dir()
    expected = estimate.expectation(planned, last)
    console = Console(stderr=True)
    console.print(
        estimate.foreword(sum(expected.values()), ran_here=bool(last), loads=loads), highlight=False
    )
    return Story(console, expected, verbose)


def keep_durations(spec: ClusterSpec, story: Story) -> None:
    """For the estimate of the next run."""
    estimate.remember(DURATIONS, _kind(spec), story.taken())


def start(lab: Lab, spec: ClusterSpec, story: Story) -> None:
    """Bring up the lab. What it says of that is shown where it fails, or to those who want all of it."""
    stage = _first(spec)
    story.begin(stage, stages.words(stage, spec.nodes, ZONES))
    with TemporaryFile("w+") as words:
        try:
            lab.up(sys.stderr if story.verbose else words, spec.postgres)
        except BuildFailed:
            words.seek(0)
            story.say(words.read().strip())
            raise


def build(cluster: Cluster, spec: ClusterSpec, story: Story) -> None:
    """Run playbooks/site.yml and wait until the cluster is complete."""
    KEPT.mkdir(parents=True, exist_ok=True)
    log = KEPT / f"{cluster.lab.name}-site.log"
    log.touch(mode=0o600)
    story.say(f"all that Ansible prints goes to {log}")

    def hear(heading: str) -> None:
        if stage := stages.begun_by(heading, story.begun):
            story.begin(stage, stages.words(stage, spec.nodes, min(spec.nodes, ZONES)))
        if story.verbose:
            story.say(heading)

    cluster.play("site.yml", spec, hear, log)
    cluster.wait_until_healthy(spec.nodes)
    story.say("the cluster is complete")


def beside(json_file: Path | None) -> Path | None:
    """Where the picture lies for somebody who asked for the figures; None where these go to no real file."""
    if json_file is None or json_file.is_relative_to("/dev"):
        return None
    return json_file.with_name(f"{json_file.stem}.svg")


@contextmanager
def removing(lab: Lab, story: Story, only_if_interrupted: bool = False) -> Iterator[None]:
    """Remove the lab however the block ends; or only after Ctrl-C, a closed terminal or a plain `kill`."""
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


def _remove(lab: Lab, story: Story, why: str) -> None:
    # Whoever is impatient presses Ctrl-C again, and half of the lab would stay.
    with _handling(signal.SIG_IGN, signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        try:
            story.begin("removal", f"{why}removing the lab with all that is in it")
        finally:  # also where nobody listens any more
            lab.down()
        story.say("the lab is removed")


@contextmanager
def _handling(handler: Handler, *numbers: signal.Signals) -> Iterator[None]:
    """Handle these signals so while the block runs; but what was ignored stays so, as `nohup` wants it."""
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
            f"a cluster is running already in the lab {lab.name}",
            hint=f"`./run lab --lab {lab.name} down` removes it if nobody works with it.",
        )


def _first(spec: ClusterSpec) -> str:
    """The stage that brings up the lab: the first time, it loads the hosts' image."""
    return "region" if _image(spec).is_dir() else "image"


def _image(spec: ClusterSpec) -> Path:
    return LabPaths(LAB).images / recipe.content_hash(spec.postgres or recipe.POSTGRES)


def _kind(spec: ClusterSpec) -> str:
    return stages.counted(spec.nodes, "node")
