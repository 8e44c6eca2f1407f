"""Builds the plan as `--json` prints it, and its text. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from primacy.cli.plan import changes, prices, resources
from primacy.cli.plan.changes import Record

Json = dict[str, Any]
FIRST_RUN = {
    "role": "",
    "task": "Configure the hosts, and create the database",
    "objects": [],
    "differences": [],
    "hosts": [],
}
NOT_YET_SENT = ("new", "subscriptions")
UNSET = "(none)"
TAGGED_LISTED_MAX = 3


def build(records: Sequence[Record], hide: Callable[[str], str] = str) -> Json:
    """Return the plan. `hide` removes the secrets from the facts; the other records have none."""
    facts = changes.facts(records)
    cluster = facts["plan_cluster"]
    if cluster.get("is_partial"):
        return _partial(records, facts)

    listed = [
        replace(one, name=hide(one.name), detail=hide(one.detail)) for one in resources.of_cluster(cluster)
    ]
    gaps = [
        gap | {"risk": hide(gap["risk"]), "remedy": hide(gap["remedy"])} for gap in cluster["unprotected"]
    ]
    state = "running" if cluster["is_built"] else "unfinished" if cluster["has_instances"] else "new"
    changed = [] if state == "new" else changes.changes(records) + [FIRST_RUN] * (state == "unfinished")
    return {
        "cluster": cluster["name"],
        "region": cluster["region"],
        "state": state,
        "has_changes": state == "new" or bool(changed),
        "resources": [_resource(one) for one in listed],
        "cost": {
            "usd_per_month": round(sum(one.price.usd for one in listed if one.price), 2),
            "prices_region": prices.REGION,
            "prices_as_of": prices.INSTANCES_AS_OF,
            "unknown": [f"{one.kind} {one.name}" for one in listed if not one.price],
            "by_usage": sorted({"traffic between zones", *(one.usage for one in listed if one.usage)}),
        },
        "changes": changed,
        "effects": changes.effects(records, facts) if state == "running" else [],
        "drift": changes.drift(records),
        "notes": changes.notes(records),
        "unprotected": [gap for gap in gaps if (state, gap["name"]) != NOT_YET_SENT],
    }


def _partial(records: Sequence[Record], facts: Record) -> Json:
    """Return the plan of a run that leaves the AWS resources alone. What it has not looked at is null."""
    changed = changes.changes(records)
    return {
        "cluster": facts["plan_cluster"]["name"],
        "region": facts["plan_cluster"]["region"],
        "state": "running",
        "has_changes": bool(changed),
        "resources": None,
        "cost": None,
        "changes": changed,
        "effects": changes.effects(records, facts),
        "drift": changes.drift(records),
        "notes": changes.notes(records),
        "unprotected": None,
    }


def _resource(one: resources.Resource) -> Json:
    return {"kind": one.kind, "name": one.name, "detail": one.detail, "shared": one.is_shared} | {
        "usd_per_month": round(one.price.usd, 2) if one.price else None,
        "by_usage": one.usage,
        "price_as_of": (one.price and one.price.as_of) or None,
    }


def lines(plan: Json) -> Iterator[str]:
    where = f"'{plan['cluster']}' in {plan['region']}"
    command = "`primacy apply`" if plan["cost"] else "With these options, `primacy apply`"
    if plan["state"] == "new":
        yield from (f"`primacy apply` would create the cluster {where}:", "", *_table(plan["resources"]))
    elif plan["changes"]:
        yield from (f"{command} would change the cluster {where}:", "")
    else:
        yield f"{command} would change nothing in the cluster {where}."
    for one in plan["changes"]:
        yield f"  {one['task']}{_on(one['hosts'])}"
        yield from (f"      {_difference(each)}" for each in _folded(one["differences"]))
    effects = [one["text"] for one in plan["effects"]]
    if plan["state"] == "running" and plan["changes"] and not ends_sessions(plan):
        effects.append("No session would end.")
    gaps = [f"UNPROTECTED: {gap['risk']} HINT: {gap['remedy']}" for gap in plan["unprotected"] or ()]
    for paragraph in (effects, list(_drift(plan["drift"])), list(_cost(plan)), plan["notes"], gaps):
        yield from ("", *paragraph) if paragraph else ()


def _on(hosts: Sequence[str]) -> str:
    return f" ({', '.join(hosts)})" if hosts else ""


def _folded(differences: Sequence[Json]) -> Iterator[Json]:
    """Yield a tag's change once if many resources get it. `--json` lists them all."""
    alike: dict[tuple[object, ...], list[Json]] = {}
    for position, one in enumerate(differences):
        is_tag = one["attribute"].startswith("tags.")
        key = (one["attribute"], one["old"], one["new"]) if is_tag else (position,)
        alike.setdefault(key, []).append(one)

    for first, *others in alike.values():
        if len(others) < TAGGED_LISTED_MAX:
            yield from (first, *others)
        else:
            yield first | {"object": f"{first['object']} and {len(others)} more"}


def _difference(one: Json) -> str:
    old, new = (UNSET if one[side] is None else one[side] or "''" for side in ("old", "new"))
    values = "" if old == new == UNSET else f"{old} → {new}"
    text = ": ".join(filter(None, (one["object"], one["attribute"], values)))
    return f"{text} (needs a restart)" if one["needs_restart"] else text


def _drift(found: Sequence[Json]) -> Iterator[str]:
    if found:
        yield "Not in the inventory, and `primacy apply` would leave it:"
    for one in found:
        yield f"  {one['object']}: {one['attribute']}: {one['value']}{_on(one['hosts'])}"
        yield f"      HINT: {one['remedy']}"


def ends_sessions(plan: Json) -> bool:
    return any(one["ends_sessions"] for one in plan["effects"])


def _table(listed: Sequence[Json]) -> Iterator[str]:
    rows = [("RESOURCE", "NAME", "USD/MONTH ", "")]
    for one in listed:
        usd, mark = one["usd_per_month"], " " if one["price_as_of"] else "*"
        price = (
            "unknown " if usd is None else f"{usd:.2f}{mark}" if usd else "by use " * bool(one["by_usage"])
        )
        detail = ", ".join(filter(None, (one["detail"], "unless it exists" * one["shared"])))
        rows.append((one["kind"], one["name"], price, detail))
    kinds, names = (max(len(row[column]) for row in rows) for column in (0, 1))
    for kind, name, price, detail in rows:
        yield f"  {kind:{kinds}}  {name:{names}}  {price:>10}  {detail}".rstrip()
    yield "  * unverified price"


def _cost(plan: Json) -> Iterator[str]:
    if not (cost := plan["cost"]):
        return
    yield (
        f"{'At least' if cost['unknown'] else 'About'} {cost['usd_per_month']:,.2f} USD a month, at the"
        f" on-demand prices of {cost['prices_region']} (instances: {cost['prices_as_of']})."
    )
    if plan["region"] != cost["prices_region"]:
        yield f"The prices of {plan['region']} are unknown here. Most regions cost more."
    if cost["unknown"]:
        yield f"Not included, because the price is unknown: {', '.join(cost['unknown'])}."
    yield f"Not included, because they depend on use: {', '.join(cost['by_usage'])}."
