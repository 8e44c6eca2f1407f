"""PostgreSQL's configuration files and names are read and quoted as PostgreSQL does it."""

import pytest
from psycopg import conninfo, sql

from primacy_base.common import postgres_conf, quoting

TEXTS = ["", "plain", "it's", 'a "b"', r"C:\new", "two\nlines\r\tand a tab", "# no comment", "größe", "\\'"]


@pytest.mark.parametrize(
    ("line", "settings"),
    [
        ("port = 5432", {"port": "5432"}),
        ("  Work_Mem 4MB  # without the sign", {"work_mem": "4MB"}),
        ("app.key='a#b'\r", {"app.key": "a#b"}),
        (r"a = 'it''s \'so\' \\ \101\n\q'", {"a": "it's 'so' \\ A\nq"}),
        ("include_if_exists 'sizing.conf'", {"include_if_exists": "sizing.conf"}),
        ("a = 1\nA = 2", {"a": "2"}),
        ("#port = 5432", {}),
        ("port =\n5432", {}),
        ("port", {}),
        ("primary_conninfo = 'host=db1", {}),
        ("shared_buffers = 128 MB", {}),
    ],
)
def test_a_line_sets_what_postgresql_reads_in_it(line, settings):
    assert postgres_conf.settings(line) == settings


@pytest.mark.parametrize("text", TEXTS)
def test_any_value_stays_inside_its_line(text):
    line = postgres_conf.line("a", text)

    assert postgres_conf.assignments(line) == [("a", text, line.removesuffix("\n"))]


@pytest.mark.parametrize("text", TEXTS[1:])
def test_a_name_is_quoted_as_psycopg_does_it_and_is_found_again_in_a_list(text):
    name = quoting.identifier(text)

    assert name == sql.Identifier(text).as_string()
    assert quoting.list_elements(f"first,{name}, last") == ["first", text, "last"]


@pytest.mark.parametrize("text", TEXTS)
def test_libpq_reads_a_quoted_value_back(text):
    assert conninfo.conninfo_to_dict(f"password={quoting.conninfo_value(text)} port=1")["password"] == text


def test_an_sql_string_doubles_only_its_quotes():
    assert quoting.literal(r"it's \n") == r"'it''s \n'"


@pytest.mark.parametrize(
    ("other", "names"),
    [
        ("work_mem=4MB  # a comment\ninclude 'last.conf'\n", []),
        ("work_mem = '8MB'\ninclude 'last.conf'\n", ["work_mem"]),
        ("include 'last.conf'\n", ["work_mem"]),
        ("work_mem = '4MB'\ninclude 'first.conf'\ninclude 'last.conf'\n", ["include"]),
    ],
)
def test_files_differ_in_their_assignments_and_not_in_their_spelling(other, names):
    assert postgres_conf.differing("work_mem = '4MB'\ninclude 'last.conf'\n", other) == names
