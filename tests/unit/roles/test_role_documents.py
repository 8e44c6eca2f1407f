"""Every role says what it does and what it takes."""

from pathlib import Path

import pytest
import yaml

ROLES = sorted(path for path in (Path(__file__).parents[3] / "roles").iterdir() if path.is_dir())
WITHOUT_TASKS = {("settings", "inventory"), ("primacy", "variables"), ("file_set", "module")}


@pytest.mark.parametrize("role", ROLES, ids=lambda role: role.name)
def test_a_role_has_a_readme_and_an_argument_spec_of_its_entry_points(role):
    title, *lines = (role / "README.md").read_text().splitlines()
    specs = yaml.load((role / "meta/argument_specs.yml").read_text(), yaml.CSafeLoader)["argument_specs"]

    assert title == f"# {role.name}"
    assert lines
    assert specs
    for entry, spec in specs.items():
        assert spec["short_description"]
        assert (role / f"tasks/{entry}.yml").is_file() or (role.name, entry) in WITHOUT_TASKS
