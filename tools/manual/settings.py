"""docs/reference/settings.md, and the same texts as data for `failoverctl explain`.

The sources are each role's meta/argument_specs.yml and defaults, and the profiles. A variable whose default
is derived from another is left out, unless DERIVED names it.
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from failover_agent.config import LivenessPart, TimingsPart
from failover_agent.core.monitoring.liveness import LIMITS
from failover_agent.core.timings import PROFILES
from manual.entries import entry
from primacy.node.monitor.alerts.table import ALERTS
from primacy_base.inventory import aliases, changes, overrides
from primacy_base.inventory.defaults import data_dir, literals

ROOT = Path(__file__).parents[2]
THRESHOLDS = ROOT / "src/primacy_base/inventory/thresholds.txt"
ROLES = ROOT / "roles"
FIRST = ("settings", "failover_agent", "postgresql")  # the others follow by name
INTERNAL = ("file_set", "rolling", "unit_set")
AGENTS = "Restarts the agents one at a time; PostgreSQL keeps running."
NOTHING = "Restarts nothing."
ONE_PLAYBOOK = {role: role for role in ("prove_backup", "remove", "restore", "teardown", "update")}
ONE_PLAYBOOK["upgrade"] = "upgrade_postgresql"
DATA_DIR = data_dir(literals()["postgresql_data_mount"], literals()["postgresql_version"])
DERIVED = {
    "failover_agent_archive_accepts_repeats": "as `primacy_backup`",
    "failover_agent_copies_from": "`quickest` with `primacy_backup`, else `primary`",
    "pgpool_readers": "the reader's virtual IP, if there is one",
    "pgpool_writer": "the writer's virtual IP",
    "postgresql_data_dir": f"`{DATA_DIR}`",
    "postgresql_max_slot_wal_keep_size": "`2GB`",
    "provision_connect_endpoint": "`true` if `ansible_ssh_common_args` opens a tunnel through one",
    "restore_kms_key": "as `primacy_backup_kms_key`",
    "teardown_final_snapshot": "as `primacy_backup`",
}

PAGE = """\
# Settings

Set these in `inventory/NAME/group_vars/all/`, and run `primacy apply` after a change.
`primacy explain NAME` prints the same text. [Playbooks](playbooks.md) has the arguments of single runs.

A single node's values go in `inventory/NAME/host_vars/NODE.yml`. These are the same for the whole cluster:
PostgreSQL's version, roles and connection limit, the ports, the adoption, and every setting that begins with
`primacy_`, `provision_`, `preflight_` or `cluster_secrets_`, except
{may_differ}.

A change marked *Refused* stops the playbook with `ChangeRefused` before anything is touched.
"""

PROFILES_HEAD = """\
## Profiles

`primacy_profile` chooses the defaults of these limits. `failover_agent_timings` replaces single timings,
for example `failover_agent_timings: {poll_s: 0.5}`, and `failover_agent_liveness` the last two. Inconsistent
values are refused.
"""


@dataclass(frozen=True, slots=True)
class Setting:
    name: str
    default: str  # empty: it must be set
    meaning: str
    change: str
    keys: Mapping[str, str] = field(default_factory=dict)  # of its entries, with their meanings


def page() -> str:
    may_differ = ", ".join(f"`{name}`" for name in overrides.MAY_DIFFER)
    parts = [PAGE.format(may_differ=textwrap.fill(may_differ, 110))]
    for title, settings in sections().items():
        parts.append(f"## {title}\n")
        parts += map(_entry, settings)
    parts.append(PROFILES_HEAD)
    parts += (entry(one.name, one.meaning, {"Default": one.default}) for one in _limit_settings())
    return "\n".join(parts)


def _entry(setting: Setting) -> str:
    facts = {"Default": setting.default or "none; it must be set", "After a change": setting.change}
    keys = {f"Key `{key}`": meaning for key, meaning in setting.keys.items()}
    return entry(setting.name, setting.meaning, facts | keys)


def thresholds() -> str:
    """Return the names that `monitor_thresholds` accepts, for the checks that cannot import the monitor."""
    names = (alert.name for alert in ALERTS.values() if alert.threshold is not None)
    return "\n".join(("# The alerts that have a threshold. `python -m manual` writes this file.", *names, ""))


def data() -> list[dict[str, Any]]:
    """Return the settings as the agent's package ships them."""
    of_roles = (setting for settings in sections().values() for setting in settings)
    described = map(asdict, (*of_roles, *_limit_settings()))
    return [{name: value for name, value in one.items() if value != {}} for one in described]


@cache
def sections() -> dict[str, list[Setting]]:
    """Return each role's settings under its short description."""
    roles = sorted(path.parent.parent.name for path in ROLES.glob("*/meta/argument_specs.yml"))
    found = {}
    for role in (*FIRST, *(name for name in roles if name not in (*FIRST, *INTERNAL))):
        specs = yaml.safe_load((ROLES / role / "meta/argument_specs.yml").read_text())["argument_specs"]
        if settings := list(_of_role(role, specs)):
            found[str(next(iter(specs.values()))["short_description"])] = settings
    return found


def _of_role(role: str, specs: Mapping[str, Any]) -> Iterator[Setting]:
    options = {name: option for entry in specs.values() for name, option in entry.get("options", {}).items()}
    if not options:
        return
    defaults = yaml.safe_load((ROLES / "primacy/defaults/main/settings.yml").read_text())
    defaults |= {name: literals()[name] for name in aliases.SETTINGS}
    if role != "settings":
        shared = {name: value for name, value in defaults.items() if name in options}
        own = ROLES / role / "defaults/main.yml"
        defaults = shared | (yaml.safe_load(own.read_text()) if own.exists() else {})
    for name, option in options.items():
        # Where a shared default follows from other settings, its argument spec says so in words.
        default = option.get("default") if role == "settings" else _default(name, defaults)
        if role == "settings" and default is None:
            default = (name in defaults and _default(name, defaults)) or ""
        if default is None:
            continue
        told = option["description"]
        meaning, *change = told if isinstance(told, list) else [told]
        effect = changes.effect(name) or (change[0] if change else _change(role, name))
        yield Setting(name, default, meaning, effect, _keys(option, meaning))


def _keys(option: Mapping[str, Any], meaning: str) -> dict[str, str]:
    """Return the nested options that `meaning` does not name itself."""
    return {
        key: f"Required. {nested['description']}" if nested.get("required") else nested["description"]
        for key, nested in option.get("options", {}).items()
        if f"`{key}`" not in meaning
    }


def _change(role: str, name: str) -> str:
    """Return the effect of a change, for options that do not describe it."""
    if role in ONE_PLAYBOOK:
        return f"Read only by `{ONE_PLAYBOOK[role]}.yml`."
    is_read = _is_read_by("failover_agent", aliases.current_name(name))
    return AGENTS if role == "failover_agent" or is_read else NOTHING


def _default(name: str, defaults: Mapping[str, Any]) -> str | None:
    """Return the default, or None if it is derived from the inventory."""
    value = defaults.get(name)
    if isinstance(value, str):
        value = re.sub(r"{{ (\w+) }}", lambda found: str(defaults.get(found[1], found[0])), value)
        value = re.sub(r"{{ (\w+) }}", lambda found: str(defaults.get(found[1], found[0])), value)
        return DERIVED.get(name) if "{{" in value else _shown(value)
    return _shown(value)


def _is_read_by(role: str, name: str) -> bool:
    return re.search(rf"\b{name}\b", (ROLES / role / "vars/main.yml").read_text()) is not None


def _shown(value: object) -> str:
    if value in ("", None):
        return "empty"
    if not isinstance(value, str):
        text = yaml.safe_dump(value, default_flow_style=True, width=1000).removesuffix("\n...\n").strip()
        value = re.sub("'?{{ (.*?) }}'?", r"\1", text)  # what follows from another setting, by its name
    return f"`{value}`"


def _limit_settings() -> Iterator[Setting]:
    """Yield each limit of the profiles, with its value in each."""
    for part, profiles in ((TimingsPart, PROFILES), (LivenessPart, LIMITS)):
        for name, limit in part.model_fields.items():
            if limit.description:
                values = (f"{getattr(profiles[one], name):g} with `{one}`" for one in PROFILES)
                yield Setting(name, ", ".join(values), limit.description, AGENTS)
