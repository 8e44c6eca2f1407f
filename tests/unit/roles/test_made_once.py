"""A template whose code was kept gives what one gives that is compiled anew."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path

from rehearsal.cluster import ROOT

# The same text with other values, with another syntax, and with backslashes read in two ways.
TEMPLATE = r"{{ word }} << word >> {{ '\t' | length }}"
PLAY = r"""
- hosts: localhost
  gather_facts: false
  vars:
    inline: >-
      {{ word }} << word >> {{ '\t' | length }}
    plain: "{{ lookup('template', 'same.j2') }}"
    other: "{{ lookup('template', 'same.j2', variable_start_string='<<', variable_end_string='>>') }}"
  tasks:
    - ansible.builtin.copy:
        content: "{{ [inline, plain, other] | to_json }}"
        dest: "{{ playbook_dir }}/told"
"""


CHANGING = """
- hosts: localhost
  gather_facts: false
  vars: {words: [one], own: mine}
  tasks:
    - ansible.builtin.copy:
        content: "{{ [lookup('template', 'adds.j2', template_vars={'own': 'its'}), words, own] | to_json }}"
        dest: "{{ playbook_dir }}/told"
"""


def test_a_template_changes_no_variable_of_who_asked_for_it(tmp_path: Path) -> None:
    (tmp_path / "adds.j2").write_text("{% set _ = words.append(own) %}{{ words | join(' ') }}")
    (tmp_path / "play.yml").write_text(CHANGING)

    command = ("ansible-playbook", "-i", "inventory/lab/controller.yml", tmp_path / "play.yml")
    subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, check=True)

    assert json.loads((tmp_path / "told").read_text()) == ["one its", ["one"], "mine"]


def test_values_syntax_and_backslashes_are_those_of_each_use(tmp_path: Path) -> None:
    (tmp_path / "same.j2").write_text(TEMPLATE)
    (tmp_path / "play.yml").write_text(PLAY)
    (kept := tmp_path / "kept").mkdir()

    for word in ("first-secret", "second-secret"):
        subprocess.run(
            (
                "ansible-playbook",
                "-i",
                "inventory/lab/controller.yml",
                "-e",
                f"word={word}",
                tmp_path / "play.yml",
            ),
            cwd=ROOT,
            env=os.environ | {"PRIMACY_PACKED_MODULES": str(kept)},
            stdin=subprocess.DEVNULL,
            check=True,
        )

        assert json.loads((tmp_path / "told").read_text()) == [
            f"{word} << word >> 2",
            f"{word} << word >> 1",
            TEMPLATE.replace("<< word >>", word),
        ]
        code = b"".join(file.read_bytes() for file in kept.glob("made-*"))
        assert b"<< word >>" in code
        assert word.encode() not in code
