"""A module that runs in a fork of Ansible answers as one with a Python of its own does."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from tests.unit.roles.region import ROOT, Region, empty_region

from rehearsal.cluster import SPEEDUPS

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]

TOOLS, KINDS = ROOT / "tools", ("action", "connection")
PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - amazon.aws.ec2_vpc_net: {name: tried, cidr_block: 10.1.0.0/16} # the second run finds it there
      register: made
    - amazon.aws.ec2_vpc_net_info: {vpc_ids: ["{{ made.vpc.id }}"]}
      register: found
    - amazon.aws.ec2_vpc_net_info: {vpc_ids: [vpc-00000000000000000]}
      register: absent
    - amazon.aws.ec2_vpc_net_info: {nonsense: 1}
      register: refused
      ignore_errors: true
    - amazon.aws.ec2_vpc_net_info: "{{ item }}"
      loop: [{vpc_ids: ["{{ made.vpc.id }}"]}, {nonsense: 1}]
      async: 60
      poll: 0
      register: begun
    - ansible.builtin.async_status: {jid: "{{ item.ansible_job_id }}"}
      loop: "{{ begun.results }}"
      register: ended
      until: ended is finished
      delay: 1
      retries: 60
      ignore_errors: true
    - ansible.builtin.stat: {path: play.yml} # relative to the playbook
      register: beside
      failed_when: not beside.stat.exists
    - ansible.builtin.copy:
        content: "{{ [made.vpc, found.vpcs, absent.vpcs, later.vpcs, late.msg, refused.msg] | to_json }}"
        dest: "{{ told }}"
        mode: "0600"
      vars: {later: "{{ ended.results[0] }}", late: "{{ ended.results[1] }}"}
"""


def told(region: Region, answer: Path) -> list[object]:
    (region.place / "play.yml").write_text(PLAY)
    region.run(region.place / "play.yml", told=str(answer))
    found: list[object] = json.loads(answer.read_text())
    return found


def test_results_and_errors_are_the_same_with_and_without_the_speedups(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with empty_region(tmp_path) as region:
        monkeypatch.setenv("PYTHONPATH", str(TOOLS))
        for kind in KINDS:
            monkeypatch.setenv(f"ANSIBLE_{kind.upper()}_PLUGINS", str(TOOLS / "ansible_speedups" / kind))
        forked = told(region, tmp_path / "forked.json")
        for name in SPEEDUPS:
            monkeypatch.delenv(name)
        alone = told(region, tmp_path / "alone.json")

    assert forked == alone
    assert "nonsense" in str(forked[-1])
