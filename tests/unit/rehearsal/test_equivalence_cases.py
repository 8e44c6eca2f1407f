"""The cases of tests/long/equivalence, in which a mistake would show only after an hour."""

import json
import re

from ansible_collections.primacy.primacy.plugins.filter import inventory as filters
from tests.lab.provisioning.short_runs import with_additions
from tests.long.equivalence import cases, settings

from primacy.cli.commands.init import files
from primacy_base.inventory import unread, variables

TYPES = {"db": "t3.small"}


def test_a_seed_chooses_thirty_settings_and_twenty_kinds_of_drift():
    chosen = cases.chosen_by(1)

    assert sorted(case.name.partition("-")[0] for case in chosen) == ["drift"] * 20 + ["setting"] * 30
    assert chosen == cases.chosen_by(1) != cases.chosen_by(2)


def test_the_inventory_with_all_additions_is_not_refused():
    production = files.of_database(TYPES, 8, is_production=True) | files.of_software("pgpool", None)
    production |= files.of_alerts(["dba@example.com"], files.MONITORING) | files.MONITORING
    values = with_additions(production, settings.BASE)

    for additions in settings.ADDITIONS.values():
        values = with_additions(values, additions)

    text = json.dumps(values).replace("{{ primacy_vpc_cidr }}", "10.1.0.0/16")
    rendered = json.loads(re.sub(r"\{\{ primacy_app_\w+ \}\}", "app", text))
    assert variables.problems(rendered, filters._specs()[0]) == []
    assert list(unread.keys({name: rendered[name] for name in rendered.keys() & unread.KEYS}, [])) == []
