"""Our part of Pacemaker's configuration is put in order, and nobody else's is touched."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from primacy_base.hosts import load_cib as cib

THEIRS = """
<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair id="own-name" name="no-quorum-policy" value="ignore"/>
      <nvpair id="theirs" name="cluster-recheck-interval" value="7min"/>
    </cluster_property_set>
  </crm_config>
  <nodes/>
  <resources>
    <primitive id="own" class="ocf" provider="pacemaker" type="Dummy"/>
    <primitive id="writer" class="ocf" provider="primacy" type="vpc_route"><operations/></primitive>
  </resources>
  <constraints/>
</configuration>
"""
WANTED = """
<configuration>
  <crm_config><cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="stop"/>
  </cluster_property_set></crm_config>
  <resources>
    <primitive id="writer" class="ocf" provider="primacy" type="vpc_route"/>
    <clone id="postgresql-clone"><primitive id="postgresql" class="ocf" type="postgresql"/></clone>
  </resources>
  <fencing-topology>
    <fencing-level id="first" target="db1" index="1" devices="fence-primacy"/>
  </fencing-topology>
</configuration>
"""


def parsed(text: str) -> ET.Element:
    return ET.fromstring(text)  # noqa: S314  # written above


def test_our_resources_are_replaced_completely_and_the_users_are_kept() -> None:
    now = parsed(THEIRS)

    changed = cib.merge(now, parsed(WANTED))

    assert changed == ["no-quorum-policy", "writer", "postgresql-clone", "first"]
    resources = now.find("resources")
    assert resources is not None
    assert [found.get("id") for found in resources] == ["own", "writer", "postgresql-clone"]
    assert len(resources[1]) == 0
    properties = {pair.get("name"): pair.get("value") for pair in now.iter("nvpair")}
    assert properties == {"no-quorum-policy": "stop", "cluster-recheck-interval": "7min"}


def test_a_second_merge_changes_nothing() -> None:
    now = parsed(THEIRS)
    cib.merge(now, parsed(WANTED))

    assert cib.merge(now, parsed(WANTED)) == []


def test_the_fence_device_of_a_removed_node_is_deleted() -> None:
    now = parsed(THEIRS)
    resources = now.find("resources")
    assert resources is not None
    ET.SubElement(resources, "primitive", id="fence-primacy-db4")

    changed = cib.merge(now, parsed(WANTED))

    assert "fence-primacy-db4" in changed
    assert now.find(".//*[@id='fence-primacy-db4']") is None
