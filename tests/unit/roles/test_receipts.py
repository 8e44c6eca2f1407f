"""A part is left out only if all that it reads is as in its receipt."""

from __future__ import annotations

from dataclasses import replace

import pytest

from primacy_base.hosts import answers
from primacy_base.receipts import calls, derived_values, inputs, reads, receipt
from primacy_base.receipts.calls import NotRepeatable
from primacy_base.receipts.derived_values import Evaluation
from primacy_base.receipts.receipt import Host, Start, Work
from primacy_base.receipts.store import Store


def literal(value):
    return inputs.Variable(written=str(value), value=str(value), is_derived=False, mentions=[])


def template(text, value, *, is_derived=True):
    return inputs.Variable(
        written=text, value=value, is_derived=is_derived, mentions=sorted(reads.words(text))
    )


def start(facts=None, secrets=None, groups=("db",), **variables):
    return Start(secrets or {}, {"db1": Host(list(groups), facts or {})}, {"db1": variables})


@pytest.fixture
def roles(tmp_path):
    files = {
        "web/defaults/main.yml": "---\nport: 80\nurl: >-\n  {{ host }}:{{ port }}\nunread: '{{ other }}'\n",
        "web/templates/web.service.j2": "# a comment on other\nListen={{ url }}\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    return reads.Roles(tmp_path)


def changes(roles, task, then, now, **work):
    return list(receipt.issue(1, then, Work(reads.words(task), **work), then.hosts, roles).changes(now))


@pytest.mark.parametrize(
    "task", ["{{ url }}", "lookup('template', 'web.service.j2')", "name ~ '.service.j2'"]
)
@pytest.mark.parametrize(
    ("now", "found"),
    [
        ({"host": literal("a"), "other": literal(1)}, []),
        ({"host": literal("a"), "other": literal(2)}, []),
        ({"host": literal("b"), "other": literal(1)}, ["host of db1"]),
        ({"other": literal(1)}, ["host of db1"]),
        ({"host": literal("a"), "other": literal(1), "port": literal(80)}, ["port of db1"]),
    ],
)
def test_only_the_variables_that_a_part_reads_count(roles, task, now, found):
    assert changes(roles, task, start(host=literal("a"), other=literal(1)), start(**now)) == found


@pytest.mark.parametrize(
    "task",
    [
        "hostvars | primacy.primacy.problems",
        "hostvars[name] | primacy.primacy.problems",
        "hostvars['db1'] | primacy.primacy.problems",
        "nodes | map('extract', hostvars) | primacy.primacy.problems",
        "nodes | primacy.primacy.problems(hostvars, 1)",
        "lookup('ansible.builtin.vars', name)",
    ],
)
def test_a_part_that_hands_over_all_variables_depends_on_each(roles, task):
    assert changes(roles, task, start(a=literal(1)), start(a=literal(2), b=literal(1))) == [
        "a of db1",
        "b of db1",
    ]


@pytest.mark.parametrize(("value", "found"), [("same", []), ("another", ["limit of db1"])])
def test_a_derived_variable_counts_by_its_value(roles, value, found):
    then = start(settings=literal(1), limit=template("{{ settings.limit }}", "same"))
    now = start(settings=literal(2), limit=template("{{ settings.limit }}", value))

    assert changes(roles, "{{ limit }}", then, now) == found


@pytest.mark.parametrize(
    ("text", "facts", "work"),
    [
        ("{{ settings ~ url | default('') }}", {}, {}),
        ("{{ settings ~ found | default('') }}", {"found": 1}, {"facts": {"found"}}),
        ("{{ settings ~ own | default('') }}", {}, {"definitions": {"own": set()}}),
    ],
    ids=["a role's variable", "a fact", "a task's variable"],
)
def test_a_value_does_not_count_if_it_may_differ_within_the_part(roles, text, facts, work):
    then = start(facts, settings=literal(1), limit=template(text, "same"))
    now = start(facts, settings=literal(2), limit=template(text, "same"))

    assert changes(roles, "{{ limit }}", then, now, **work) == ["settings of db1"]


def test_a_fact_counts_also_if_it_was_not_set_and_only_a_derived_variable_reads_it(roles):
    variables = {"is_standby": template("{{ found | default(false) }}", "no")}

    found = changes(roles, "is_standby", start(**variables), start({"found": True, "other": 1}, **variables))

    assert found == ["found of db1"]


def test_a_lookup_of_the_inventory_that_cannot_be_evaluated_beforehand_gets_no_receipt(roles):
    then = start(host=template("{{ lookup('file', ansible_facts.hostname) }}", "", is_derived=False))

    with pytest.raises(NotRepeatable, match="host cannot be evaluated"):
        changes(roles, "{{ url }}", then, then)


@pytest.mark.parametrize(
    ("now", "found"),
    [
        ({"passwords/app": "1", "passwords/new": "1"}, []),
        ({"passwords/app": "2"}, ["the secrets' passwords/app"]),
        ({"ca.crt": "1"}, ["the secrets' ca.crt", "the secrets' passwords/app"]),
    ],
)
def test_every_secret_counts_but_a_new_password(roles, now, found):
    assert changes(roles, "", start(secrets={"passwords/app": "1"}), start(secrets=now)) == found


def test_groups_and_hosts_count(roles):
    then = start()
    more = replace(then, hosts=then.hosts | {"db2": Host([], {})})

    assert changes(roles, "", then, start(groups=("db", "up"))) == ["a group of db1"]
    assert changes(roles, "", then, more) == ["the list of hosts"]


@pytest.mark.parametrize("is_relative", [False, True])
def test_a_value_includes_the_file_that_it_names(tmp_path, is_relative):
    def digest(directory, text):
        (tmp_path / directory).mkdir(exist_ok=True)
        file = tmp_path / directory / "ca.pem" if is_relative else tmp_path / "ca.pem"
        file.write_text(text)
        return inputs.with_files({"ca": ["ca.pem" if is_relative else str(file)]}, tmp_path / directory)

    assert digest("a", "one") == digest("b", "one") != digest("c", "two")


def evaluation(other_host, groups=(), **facts):
    derived = {
        "members": template("{{ hostvars[node].address }}", None),
        "count": template("{{ members | length }}", None),
        "avoided": template("{{ groups['away'] }}", None),
        "standby": template("{{ found }}", None),
    }
    variables = {"db1": derived, "db2": {name: literal(value) for name, value in other_host.items()}}
    return Evaluation({}, {"db1": [], "db2": list(groups)}, {"db2": facts}, variables)


@pytest.mark.parametrize(
    ("now", "evaluated"),
    [
        (evaluation({"address": 1}), set()),
        (evaluation({"address": 1, "other": 1}), set()),
        (evaluation({"address": 2}), {"members", "count"}),
        (evaluation({"address": 1}, node="db2"), {"members", "count"}),
        (evaluation({"address": 1}, ["away"]), {"avoided"}),
        (replace(evaluation({"address": 1}), secrets={"pair.json": "1"}), {"members", "count", "avoided"}),
    ],
)
def test_a_derived_variable_is_evaluated_again_if_anything_that_it_reads_has_changed(now, evaluated):
    earlier = evaluation({"address": 1})
    earlier.variables["db1"] = derived_values.completed("db1", earlier, None, set(), lambda _: "old")

    values = derived_values.completed("db1", now, earlier, {"found"}, lambda _: "new")

    assert {name for name, one in values.items() if one["value"] == "new"} == evaluated
    assert values["standby"]["value"] is None


@pytest.mark.parametrize(
    ("action", "args", "repeated"),
    [
        ("host_program", {"name": "any", "arguments": {"dry": False}}, {"arguments": {"dry": True}}),
        ("host_program", {"name": "log_in", "arguments": {"timeout_s": 9}}, {"arguments": {"timeout_s": 0}}),
        ("controller", {"program": "any", "request": {"dry": False}}, {"request": {"dry": True}}),
        ("controller", {"program": "survey", "request": {}}, {}),
    ],
)
def test_a_call_is_repeated_as_one_that_only_reads(action, args, repeated):
    assert calls.repeatable("task", action, args, {}, {"result": 1})["args"] == args | repeated


@pytest.mark.parametrize(
    ("name", "result"),
    [
        ("service", {"result": {}}),
        ("read_node", {"failed": True}),
        ("read_node", {"result": {"changed": True}}),
        ("read_node", {"result": {"drift": [{}]}}),
    ],
)
def test_a_call_that_writes_or_has_something_to_tell_is_not_recorded(name, result):
    with pytest.raises(NotRepeatable):
        calls.repeatable("task", "host_program", {"name": name}, {}, result)


@pytest.mark.parametrize(
    ("answer", "difference"),
    [
        ({"result": {"users": {"app": ("secret",)}}, "changed": False}, ""),
        ({"result": {"users": {"app": ["other"]}}}, "it answers another `result.users.app`"),
        ({"result": {"users": {"app": ["secret"]}, "is_due": True}}, "it answers `is_due`"),
        ({"result": {"users": {"app": ["secret"]}}, "drift": [{}]}, "it answers `drift`"),
        ({"failed": True}, "it answers `failed`"),
    ],
)
def test_a_difference_names_the_field_and_no_value(answer, difference):
    assert answers.difference({"result": {"users": {"app": ["secret"]}}}, answer) == difference


@pytest.mark.guard
def test_a_stored_receipt_opens_only_with_the_same_key_and_release(tmp_path, monkeypatch, roles):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    call = calls.repeatable("task", "declared_objects", {"passwords": {"app": "hunter2"}}, {}, {})
    issued = receipt.issue(1, start(), Work(calls={"db1": [call]}), start().hosts, roles)

    Store(tmp_path, "key", "release").save("objects", issued)

    (file,) = (tmp_path / "cache/primacy/receipts").iterdir()
    assert Store(tmp_path, "key", "release").receipts() == {"objects": issued}
    assert Store(tmp_path, "other", "release").receipts() == Store(tmp_path, "key", "next").receipts() == {}
    assert file.stat().st_mode & 0o777 == 0o600
    assert b"hunter2" not in file.read_bytes()
    file.write_bytes(file.read_bytes()[:-9])
    assert Store(tmp_path, "key", "release").receipts() == {}


@pytest.mark.parametrize(
    ("name", "found"), [("date_time", []), ("env", []), ("kernel", ["ansible_facts of db1"])]
)
def test_the_gathered_facts_count_without_those_of_a_session(roles, name, found):
    then, now = start({"ansible_facts": {name: 1}}), start({"ansible_facts": {name: 2}})

    assert changes(roles, "ansible_facts.kernel", then, now) == found
