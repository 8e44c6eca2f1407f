"""A release changes when what nodes run changes, and only then: a new one restarts every agent."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from importlib.metadata import distributions
from importlib.util import find_spec
from pathlib import Path

import pytest
from click.testing import CliRunner

from primacy.cli.main import main
from primacy.controller import build_wheel
from primacy.controller.build_wheel import build, project_of, release_of, sources

ROOT = Path(__file__).parents[2]
FILES = sources(ROOT)
RELEASE = release_of(ROOT, FILES)


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    copy = tmp_path_factory.mktemp("checkout")
    for package in ("src/failover_agent", "src/primacy", "src/primacy_base"):
        shutil.copytree(ROOT / package, copy / package, ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("pyproject.toml", "README.md", "requirements-node.lock"):
        shutil.copy(ROOT / name, copy)
    return copy


@pytest.mark.parametrize(
    ("name", "old", "new", "changes"),
    [
        ("README.md", "\n", "\n\n", False),
        ("pyproject.toml", "line-length = 110", "line-length = 100", False),
        ("pyproject.toml", '"fabric>=', '"fabric~=', False),
        ("pyproject.toml", "\nec2-lab =", "\nlab =", False),
        ("src/primacy/cli/main.py", "\n", "\n\n", False),
        ("src/primacy_base/hosts/reload_corosync.py", "\n", "\n\n", False),
        ("src/primacy/node/ctl/settings.json", "\n", "\n\n", False),
        ("src/primacy/node/ctl/errors/aws.toml", "\n", "\n\n", False),
        ("pyproject.toml", '"click>=', '"click~=', True),
        ("pyproject.toml", "\nfailoverctl =", "\nctl =", True),
        ("pyproject.toml", '\nversion = "', '\nversion = "1', True),
        ("requirements-node.lock", "==", "==1", True),
        ("src/failover_agent/daemon.py", "\n", "\n\n", True),
        ("src/failover_agent/adapters/aws/data/endpoints.json", "{", "{ ", True),
        ("src/primacy_base/hosts/healthy.py", "\n", "\n\n", True),
    ],
)
def test_only_what_nodes_run_changes_the_release(
    checkout: Path, name: str, old: str, new: str, changes: bool
) -> None:
    original = (checkout / name).read_text()
    assert old in original
    (checkout / name).write_text(original.replace(old, new, 1))
    try:
        assert (release_of(checkout, FILES) != RELEASE) == changes
    finally:
        (checkout / name).write_text(original)


@pytest.mark.parametrize(
    "reference",
    [
        "from primacy_base.hosts.tool import first",
        "import primacy_base.hosts.tool.first",
        "from ...primacy_base.hosts.tool import (\n    first,\n)",
        "runpy.run_module('primacy_base.hosts.tool.first')",
    ],
)
def test_the_wheel_has_the_host_modules_that_node_programs_need(tmp_path: Path, reference: str) -> None:
    needed = {
        "primacy/node/program.py": reference,
        "primacy_base/hosts/__init__.py": "",
        "primacy_base/hosts/tool/__init__.py": "",
        "primacy_base/hosts/tool/first.py": "from ..second import main",
        "primacy_base/hosts/second.py": "",
    }
    for name, text in {**needed, "primacy_base/hosts/tool/unused.py": ""}.items():
        (tmp_path / "src" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "src" / name).write_text(text)

    assert set(sources(tmp_path)) == {Path("src", name) for name in needed}


def test_a_dry_call_builds_nothing_and_answers_as_a_real_one_once_the_wheel_is_cached(tmp_path: Path) -> None:
    assert build_wheel.main(str(ROOT), str(tmp_path), dry=True)["wheel"] == ""
    assert list(tmp_path.iterdir()) == []

    built = build_wheel.main(str(ROOT), str(tmp_path))

    assert Path(built["wheel"]).is_file()
    assert build_wheel.main(str(ROOT), str(tmp_path), dry=True) == built


def test_the_wheel_installs_only_commands_whose_code_it_has() -> None:
    scripts = project_of(ROOT)["scripts"]

    modules = {Path("src", target.partition(":")[0].replace(".", "/") + ".py") for target in scripts.values()}

    assert {"failover-agent", "failoverctl"} <= set(scripts)
    assert modules <= set(FILES)


@pytest.mark.skipif(not find_spec("pip"), reason="needs pip, which `uv sync` does not install")
def test_pip_installs_the_wheel_with_its_commands_and_dependencies(tmp_path: Path) -> None:
    build(ROOT, FILES, RELEASE, tmp_path / "cache")
    (wheel,) = (tmp_path / "cache").iterdir()
    install = ("install", "--no-index", "--no-deps", "--no-compile", "--target", tmp_path / "site", wheel)

    subprocess.run([sys.executable, "-m", "pip", *install], check=True, capture_output=True)

    (installed,) = distributions(path=[str(tmp_path / "site")])
    assert installed.version.endswith(f"+{RELEASE}")
    assert installed.requires == project_of(ROOT)["dependencies"]
    assert {path.name for path in (tmp_path / "site/bin").iterdir()} == set(project_of(ROOT)["scripts"])
    assert all((tmp_path / "site" / path.relative_to("src")).is_file() for path in FILES)


def test_version_shows_the_version_of_the_collection_and_the_release_for_nodes() -> None:
    (version,) = re.findall(r"^version: (\S+)", (ROOT / "galaxy.yml").read_text(), re.MULTILINE)

    output = CliRunner().invoke(main, ["--version"]).output

    assert output == f"{version} (node release {version}+{RELEASE})\n"
