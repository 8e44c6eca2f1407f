"""Load Primacy's part of Pacemaker's configuration from standard input, leaving the rest unchanged.

Usage: load_cib.py [--dry]. Our elements are matched by ID and replaced whole; those of removed nodes are
deleted. Cluster properties are set individually by name. Prints one line per change. The first load turns on
maintenance mode, and records that we must turn it off again (files/decide.sh).
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import xml.etree.ElementTree as ET
from copy import deepcopy
from pathlib import Path

OURS = "postgresql-clone"
OF_NODES = "fence-primacy"  # ID prefix of the per-node elements
FORMER = ("fence-aws", "fence-aws-beside-primary", "fence-by-agent")
PROPERTIES = "cib-bootstrap-options"
HANDS_OFF = {"maintenance-mode": "true", "primacy-changes-stack": "true"}
SAME, DIFFERENT = 0, 1  # exit codes of crm_diff


def merge(now: ET.Element, wanted: ET.Element) -> list[str]:
    """Merge `wanted` into the configuration `now`, and return the IDs that changed."""
    changed = []
    for section in wanted:
        there = now.find(section.tag)
        if there is None:
            there = ET.SubElement(now, section.tag)
        if section.tag == "crm_config":
            pairs = {pair.get("name", ""): pair.get("value", "") for pair in section.iter("nvpair")}
            changed += set_properties(there, pairs)
            continue
        known = {element.get("id"): place for place, element in enumerate(there)}
        for element in section:
            place = known.get(element.get("id"))
            if place is None:
                there.append(element)
            elif not alike(there[place], element):
                there[place] = element
            else:
                continue
            changed.append(str(element.get("id")))
        wished = {element.get("id") for element in section}
        for element in [e for e in there if was_ours(e.get("id", "")) and e.get("id") not in wished]:
            there.remove(element)
            changed.append(str(element.get("id")))
    return changed


def was_ours(name: str) -> bool:
    return name.startswith(OF_NODES) or name in FORMER


def set_properties(section: ET.Element, wanted: dict[str, str]) -> list[str]:
    """Set properties by name in the property set that takes precedence. Returns the names that changed."""
    there = next((found for found in section if found.get("id") == PROPERTIES), None)
    if there is None:
        there = ET.SubElement(section, "cluster_property_set", id=PROPERTIES)
    changed = []
    for name, value in wanted.items():
        pair = next((found for found in there if found.get("name") == name), None)
        if pair is None:
            pair = ET.SubElement(there, "nvpair", id=f"{PROPERTIES}-{name}", name=name)
        if pair.get("value") != value:
            pair.set("value", value)
            changed.append(name)
    return changed


def alike(one: ET.Element, other: ET.Element) -> bool:
    """True if the elements are equal, ignoring whitespace."""
    return (
        one.tag == other.tag
        and one.attrib == other.attrib
        and len(one) == len(other)
        and all(map(alike, one, other))
    )


def run(*argv: str, given: str | None = None, fine: tuple[int, ...] = (0,)) -> tuple[int, str]:
    done = subprocess.run(argv, input=given, capture_output=True, text=True, timeout=60)
    if done.returncode not in fine:
        raise SystemExit(f"{' '.join(argv)} exited with {done.returncode}: {done.stderr or done.stdout}")
    return done.returncode, done.stdout


def difference(now: ET.Element, wish: ET.Element) -> str:
    """Return the patch from `now` to `wish`, if any. It has no version, so concurrent changes survive."""
    with tempfile.TemporaryDirectory() as folder:
        files = [Path(folder, "now.xml"), Path(folder, "wish.xml")]
        for file, tree in zip(files, (now, wish), strict=True):
            file.write_text(ET.tostring(tree, encoding="unicode"))
        old, new = map(str, files)
        both = ("--original", old, "--new", new, "--no-version")
        code, patch = run("crm_diff", *both, fine=(SAME, DIFFERENT))
    return patch if code == DIFFERENT else ""


def main() -> None:
    wanted = ET.fromstring(sys.stdin.read())  # noqa: S314  # our own template
    now = ET.fromstring(run("cibadmin", "--query")[1])  # noqa: S314  # root's own configuration
    wish = deepcopy(now)
    configuration = wish.find("configuration")
    assert configuration is not None, "every CIB has one"
    is_first = configuration.find(f".//*[@id='{OURS}']") is None
    changed = merge(configuration, wanted)
    if is_first:
        properties = configuration.find("crm_config")
        assert properties is not None, "merge() has just created it"
        changed += set_properties(properties, HANDS_OFF)
    patch = difference(now, wish)
    if not patch:
        return
    if "--dry" not in sys.argv:
        run("cibadmin", "--patch", "--xml-pipe", given=patch)
    print("\n".join(changed))


if __name__ == "__main__":
    main()
