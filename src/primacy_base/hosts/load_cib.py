"""Load Primacy's part of Pacemaker's configuration, leaving the rest unchanged.

Our elements are matched by ID and replaced whole; those of removed nodes are deleted. Cluster properties are
set individually by name. The first load turns on maintenance mode, and records that we must turn it off again
(roles/pacemaker/files/decide.sh).
"""

from __future__ import annotations

import tempfile
import xml.etree.ElementTree as ET
from copy import deepcopy
from pathlib import Path

from .system import checked, must, run

OURS = "postgresql-clone"
OF_NODES = "fence-primacy"  # ID prefix of the per-node elements
FORMER = ("fence-aws", "fence-aws-beside-primary", "fence-by-agent")
PROPERTIES = "cib-bootstrap-options"
MAINTENANCE = {"maintenance-mode": "true", "primacy-changes-stack": "true"}
SAME, DIFFERENT = 0, 1  # exit codes of crm_diff
REFUSED = ("CibNotLoaded", "check `journalctl -u pacemaker`, then repeat the command.")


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
        places = {element.get("id"): place for place, element in enumerate(there)}
        for element in section:
            place = places.get(element.get("id"))
            if place is None:
                there.append(element)
            elif not alike(there[place], element):
                there[place] = element
            else:
                continue
            changed.append(str(element.get("id")))
        wanted_ids = {element.get("id") for element in section}
        for element in [e for e in there if was_ours(e.get("id", "")) and e.get("id") not in wanted_ids]:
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


def difference(now: ET.Element, target: ET.Element) -> str:
    """Return the patch from `now` to `target`, if any. It has no version, so concurrent changes survive."""
    with tempfile.TemporaryDirectory() as folder:
        files = [Path(folder, "now.xml"), Path(folder, "target.xml")]
        for file, tree in zip(files, (now, target), strict=True):
            file.write_text(ET.tostring(tree, encoding="unicode"))
        old, new = map(str, files)
        done = run("crm_diff", "--original", old, "--new", new, "--no-version")
    patch = checked(*REFUSED, "crm_diff", done, ok=(SAME, DIFFERENT))
    return patch if done.status == DIFFERENT else ""


def load(xml: str, dry: bool) -> dict[str, list[str]]:
    """Merge `xml` into the CIB, and return the IDs and properties that changed."""
    wanted = ET.fromstring(xml)  # noqa: S314  # our own template
    now = ET.fromstring(must(*REFUSED, "cibadmin", "--query"))  # noqa: S314  # root's own configuration
    target = deepcopy(now)
    configuration = target.find("configuration")
    assert configuration is not None, "every CIB has one"
    is_first = configuration.find(f".//*[@id='{OURS}']") is None
    changed = merge(configuration, wanted)
    if is_first:
        properties = configuration.find("crm_config")
        assert properties is not None, "merge() has just created it"
        changed += set_properties(properties, MAINTENANCE)
    patch = difference(now, target)
    if patch and not dry:
        checked(*REFUSED, "cibadmin --patch", run("cibadmin", "--patch", "--xml-pipe", stdin=patch))
    return {"changed": changed if patch else []}
