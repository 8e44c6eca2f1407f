"""The manual's site in Chromium, at a laptop's and a phone's width."""

import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
from playwright.sync_api import expect

from tests.support.browser import CHROMIUM, chromium, opened
from tests.support.site import built_in

pytestmark = pytest.mark.needs(CHROMIUM)

LAPTOP = {"width": 1440, "height": 900}
PHONE = {"width": 390, "height": 844}
# The first row of each table that is wider than the column of text.
WIDE_TABLES = """
() => [...document.querySelectorAll("article table")]
    .filter(table => table.scrollWidth > table.closest("article").clientWidth + 1)
    .map(table => table.rows[0].innerText)
"""
SCROLLS_SIDEWAYS = "() => document.documentElement.scrollWidth > innerWidth"


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    """The site without its diagrams, whose renderer would come from the internet."""
    site = built_in(tmp_path_factory.mktemp("site"))
    for page in site.rglob("*.html"):
        page.write_text(page.read_text().replace('class="mermaid"', "hidden"))
    return site


@pytest.fixture(scope="module")
def address(files):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=files)) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


@pytest.fixture(scope="module")
def browser():
    with chromium() as started:
        yield started


def test_no_table_hides_text_on_a_laptop_and_no_page_is_wider_than_a_phone(browser, files, address):
    paths = sorted(str(page.parent.relative_to(files)) for page in files.rglob("index.html"))
    wide_tables, wide_pages = {}, []

    with opened(browser, address, viewport=LAPTOP) as page:
        for path in paths:
            page.set_viewport_size(LAPTOP)
            page.goto(f"{address}{path}/")
            if tables := page.evaluate(WIDE_TABLES):
                wide_tables[path] = tables
            page.set_viewport_size(PHONE)
            if page.evaluate(SCROLLS_SIDEWAYS):
                wide_pages.append(path)

    assert "how-to/runbook" in paths
    assert (wide_tables, wide_pages) == ({}, [])


@pytest.mark.parametrize(
    ("typed", "target"),
    [("TwoGenerations", "errors/"), ("primacy_witness_region", "settings/"), ("slot-stale", "alerts/")],
)
def test_the_search_leads_to_an_entry_of_the_reference(browser, address, typed, target):
    with opened(browser, address, viewport=LAPTOP) as page:
        page.get_by_role("button", name="Search").click()
        page.keyboard.type(typed)

        expect(page.locator(f'a[href*="{target}"][href$="#{typed.lower()}"]')).to_be_visible()
