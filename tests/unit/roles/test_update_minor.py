"""An update from a release candidate is described like any minor update."""

import pytest

from primacy_base.hosts.update import minor


@pytest.mark.parametrize("old", ["19rc1 (Debian 19~rc1-1)", "19~beta3-1.pgdg13+1", "19.0-1.pgdg13+1"])
def test_the_release_notes_are_named(old: str) -> None:
    assert minor.describe(old, "19.1-1.pgdg13+1").endswith(minor.NOTES.format("19.1"))
