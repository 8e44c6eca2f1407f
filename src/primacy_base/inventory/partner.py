"""Validates `primacy_partner` and its witness, and refuses changes that an attached pair cannot follow."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from ..common.errors import Failure
from . import Refused, replicas

Values = Mapping[str, Any]
REGION = r"[a-z]+(-[a-z]+)+-\d+"
LABEL = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
KEYS = {
    "cluster": r"[a-z0-9][a-z0-9-]{0,39}",
    "region": REGION,
    "secrets_dir": r"[/~].*",
    "inventory": r".+",
    "first": r"[a-z0-9][a-z0-9-]{0,39}",
    "via": "peering|gateway",
}
EXAMPLE = "write {cluster: NAME, region: REGION}; secrets_dir: ABSOLUTE_PATH and via: gateway are optional"
VPCS_MAX = 10  # each is a tag of each cluster on the hosted zone, which can have 50
SEPARATE = ("unattached", "detached")


def check(values: Values) -> None:
    """Raise Refused for a partner that the rest of the inventory rules out."""
    _check_writer_dns(values)
    if not (named := values.get("primacy_partner")):
        return
    for key in sorted({*named, "cluster", "region"}):
        if key not in KEYS or not re.fullmatch(KEYS[key], str(named.get(key, ""))):
            raise _refused(f"primacy_partner has {key}: '{named.get(key, '')}'", EXAMPLE)
    if named["cluster"] == values.get("primacy_cluster"):
        what = f"both clusters are called '{named['cluster']}'"
        raise _refused(what, "give the new one another primacy_cluster")
    if named.get("first", named["cluster"]) not in (named["cluster"], values.get("primacy_cluster")):
        what = f"primacy_partner has first: '{named['first']}', which is neither of the two clusters"
        raise _refused(what, "name the one that has the data")
    _check_room(values)
    witness = values.get("primacy_witness_region") or ""
    if witness == "none":
        return
    if not re.fullmatch(REGION, str(witness)) or witness in (named["region"], values.get("primacy_region")):
        raise _refused(
            f"primacy_witness_region is '{witness}', which is not a third region",
            "name a region that neither cluster is in, or write none and accept that a region that is cut off"
            " can keep writing",
        )


def _check_writer_dns(values: Values) -> None:
    if not (given := values.get("primacy_writer_dns")):
        return
    if set(given) - {"vpc_ids"} != {"name"} or not re.fullmatch(rf"({LABEL}\.)+{LABEL}", str(given["name"])):
        hint = "write {name: shop.db.internal}, in lowercase and without a final dot."
        raise Refused("WriterDnsRefused", f"primacy_writer_dns is {dict(given)}.", hint)
    listed, pattern = given.get("vpc_ids") or [], rf"({REGION}/)?vpc-[0-9a-f]{{8,17}}"
    is_list = isinstance(listed, list | tuple) and len(listed) <= VPCS_MAX
    if not is_list or not all(re.fullmatch(pattern, str(one)) for one in listed):
        hint = f"list up to {VPCS_MAX} VPCs, each as vpc-ID, or as REGION/vpc-ID if it is in another region."
        raise Refused("WriterDnsRefused", f"primacy_writer_dns.vpc_ids is {listed!r}.", hint)


def _check_room(values: Values) -> None:
    """The defaults have room for a partner, which takes one slot, and two senders while it clones."""
    nodes = (
        int(float(values.get("primacy_node_count", 1)))
        + replicas.policy(values.get("primacy_replicas"))["max"]
    )
    for name, value in (values.get("postgresql_settings") or {}).items():
        least = {"max_wal_senders": 2 * nodes, "max_replication_slots": nodes + 1}.get(str(name).lower())
        if least and str(value).isdigit() and int(value) < least:
            what = f"{name} is {value}, too few for {nodes} nodes and a partner"
            raise _refused(
                what,
                f"raise it to {least} with `primacy restart --pending` before you add primacy_partner",
            )


def node_problems(wanted: Values, node: str, configured: Values, state: str) -> Iterator[Failure]:
    """Compare with `partner` in the node's agent.yml. A node without its partner would ignore X1."""
    if state in SEPARATE:
        return
    name, is_now = configured["cluster"], f"is {state}" if state else "has an agent that does not answer"
    if wanted.get("primacy_pair", {}).get("cluster") != name:
        yield Failure(
            "StillAttached",
            f"{node} {is_now} in a pair with {name}, which primacy_partner or pair.json in the secrets no"
            " longer names.",
            "restore them, or end the pair with `primacy region detach`: both then accept writes.",
        )
    elif wanted["primacy_witness_region"] != (has := (configured.get("witness") or {}).get("region", "none")):
        yield Failure(
            "StillAttached",
            f"primacy_witness_region is '{wanted['primacy_witness_region']}', but {node} uses '{has}'. With"
            " different witnesses, both clusters could write.",
            "use the cluster's value.",
        )


def _refused(what: str, remedy: str) -> Refused:
    return Refused("PartnerRefused", f"{what}.", f"{remedy}.")
