"""Which machine goes to which zone."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.playbook

ROLES = Path(__file__).parents[3] / "roles"
PLAY = """
- hosts: localhost
  gather_facts: false
  roles: [primacy]
  vars_files: %s
  tasks:
    - ansible.builtin.copy:
        content: "{{ provision_machines | to_json }}"
        dest: "{{ case.told }}"
        mode: "0600"
      loop: "{{ cases }}"
      loop_control: {loop_var: case}
      vars:
        primacy_azs: "{{ case.zones }}"
        primacy_egress: nat-instances
        primacy_ha_stack: "{{ stack }}"
        primacy_node_count: "{{ case.nodes }}"
        provision_before: {instances: "{{ case.there }}"}
"""


def planned(
    place: Path, *cases: tuple[int, str, dict[str, str]], stack: str = "agents"
) -> list[dict[str, str]]:
    """The zone of each machine, for so many nodes in these zones and with these nodes there already."""
    told = [place / f"{number}.json" for number in range(len(cases))]
    asked: list[dict[str, Any]] = [
        {
            "nodes": nodes,
            "zones": list(zones),
            "there": [
                {"tags": {"Name": name, "primacy:role": "db"}, "placement": {"availability_zone": zone}}
                for name, zone in there.items()
            ],
            "told": str(answer),
        }
        for (nodes, zones, there), answer in zip(cases, told, strict=True)
    ]
    (place / "cases.json").write_text(json.dumps({"cases": asked, "stack": stack}))
    (place / "play.yml").write_text(PLAY % [str(f) for f in (ROLES / "provision/vars/main").iterdir()])
    playbook = str(Path(sys.executable).parent / "ansible-playbook")
    done = subprocess.run(
        [playbook, "-i", "localhost,", "-c", "local", "-e", f"@{place}/cases.json", str(place / "play.yml")],
        env={**os.environ, "ANSIBLE_FORCE_COLOR": "0"},
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-1000:]
    return [{m["name"]: m["az"] for m in json.loads(answer.read_text())} for answer in told]


def test_nodes_spread_over_the_zones_and_stay_where_they_are(tmp_path: Path) -> None:
    fresh, zone_more, node_more = planned(
        tmp_path,
        (4, "abc", {}),
        (3, "abc", {"db1": "a", "db2": "b", "db3": "a"}),
        (4, "abc", {"db1": "a", "db2": "b", "db3": "a"}),
    )

    assert fresh == {
        "nat-a": "a",
        "nat-b": "b",
        "nat-c": "c",
        "db1": "a",
        "db2": "b",
        "db3": "c",
        "db4": "a",
        "app1": "c",
    }
    assert zone_more == {"nat-a": "a", "nat-b": "b", "db1": "a", "db2": "b", "db3": "a", "app1": "c"}
    assert (node_more["db3"], node_more["db4"], node_more["nat-c"]) == ("a", "c", "c")


def test_two_nodes_under_pacemaker_have_a_third_vote_in_a_zone_without_either(tmp_path: Path) -> None:
    two, apart, three = planned(
        tmp_path, (2, "abc", {}), (2, "abc", {"db1": "a", "db2": "c"}), (3, "abc", {}), stack="pacemaker"
    )

    assert (two["quorum1"], apart["quorum1"]) == ("c", "b")
    assert "quorum1" not in three
