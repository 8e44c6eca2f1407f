"""`uv sync` and `pip install -r requirements.lock` install the same versions."""

import re
import tomllib

from tests.runner.features import ROOT


def test_both_lock_files_have_the_same_pins() -> None:
    requirements = re.findall(r"^([\w.-]+)==(\S+)", (ROOT / "requirements.lock").read_text(), re.MULTILINE)
    packages = tomllib.loads((ROOT / "uv.lock").read_text())["package"]

    pins = {(package["name"], package["version"]) for package in packages if package["name"] != "primacy"}

    assert pins == set(requirements), "CONTRIBUTING.md says how to update both"
