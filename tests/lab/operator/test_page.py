"""`primacy page` in Chromium, open while the primary loses power and then all nodes do.

With PRIMACY_SCREENSHOT=docs/images/page.png, it also waits for a fuller plot and saves the README's picture.
Crop it below "Top SQL", and shrink it: `pngquant --nofs --force --ext .png docs/images/page.png`.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from rehearsal.clients.load import prepare
from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_until
from tests.support.browser import chromium, opened, screenshot

from .command import primacy, start

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SCREENSHOT = os.environ.get("PRIMACY_SCREENSHOT")
PGBENCH = "while :; do pgbench -n -T 600 -c 6 -R 60 service=writer; sleep 1; done"
LOCK = (
    "(echo 'begin; update pgbench_branches set bbalance = 0 where bid = 1;'; sleep 600)"
    " | PGAPPNAME='month-end <report>' psql -X service=writer"
)


@contextmanager
def on_the_app_host(cluster: Cluster, unit: str, script: str) -> Iterator[None]:
    cluster.lab.execute(cluster.app, "systemd-run", "--uid=root", f"--unit={unit}", "sh", "-c", script)
    try:
        yield
    finally:
        cluster.lab.execute(cluster.app, "systemctl", "stop", unit, check=False)


def address_of(process: subprocess.Popen[str]) -> str:
    address = process.stdout.readline().strip()
    assert address, process.stderr.read()
    return address


def let_the_plot_fill(seconds: float) -> None:
    if SCREENSHOT:
        wait_until(time.time() + seconds)


def lose_the_primary(cluster: Cluster, page: Page) -> str:
    old = cluster.primary()
    expect(page.locator(f"[data-node={old}].primary")).to_be_visible()
    expect(page.locator("#top")).to_contain_text("pgbench_")
    expect(page.locator("#backups")).to_contain_text(re.compile("Restorable from|not read"))
    let_the_plot_fill(75)

    cluster.lab.fault("crash", old)

    expect(page.locator(f"[data-node={old}]")).to_contain_text("silent")
    new = cluster.primary()
    expect(page.locator(f"[data-node={new}].primary")).to_be_visible()
    expect(page.locator("#age")).to_contain_text(f"Live from {new}")
    expect(page.locator("#endpoints tr", has_text="writer").first).to_contain_text(new)
    expect(page.locator(".change-of-primary").first).to_contain_text(f"{old} → {new}failover")
    expect(page.locator(".plot .change").last).to_have_text(f"{old} → {new}")
    expect(page.locator("[data-alert=node-down]")).to_contain_text(old, timeout=180_000)
    return old


def test_the_page_stays_live_through_a_power_loss(cluster: Cluster, tmp_path: Path) -> None:
    cluster.wait_until_healthy(3)
    prepare(cluster)
    with (
        on_the_app_host(cluster, "page-load", PGBENCH),
        start(cluster, "page", "--no-open") as process,
        chromium() as browser,
        opened(browser, address_of(process)) as page,
    ):
        page.get_by_role("button", name="5 min", exact=True).click()
        old = lose_the_primary(cluster, page)

        with on_the_app_host(cluster, "page-lock", LOCK):
            give_power_back(cluster.lab, old)
            expect(page.locator(f"[data-node={old}] .good.end")).to_have_text("streaming", timeout=240_000)
            expect(page.locator(".chains > li > .session").first).to_contain_text("month-end <report>")
            expect(page.locator("[data-alert=long-lock]")).to_be_visible(timeout=180_000)
            if SCREENSHOT:
                page.mouse.move(0, 0)
                screenshot(page, SCREENSHOT, down_to="#history")
            verdict = json.loads(primacy(cluster, "status", "--json").stdout)["verdict"]
            assert verdict["tone"] != "good"
            expect(page.locator("#title .badge")).not_to_have_class(re.compile("good"))
            primacy(cluster, "page", "--html", str(tmp_path / "page.html"))
        with opened(browser, (tmp_path / "page.html").as_uri()) as saved:
            expect(saved.locator("#locks")).to_contain_text("month-end <report>")
            expect(saved.locator(".plot .layer").first).to_be_attached()

        for node in cluster.lab.running("db"):
            cluster.lab.fault("crash", node)
        expect(page.locator(".alert.critical").first).to_contain_text("All nodes gone")
        expect(page.locator("#topology.stale .member")).to_have_count(3)
