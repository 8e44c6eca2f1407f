"""PostgreSQL's internal column options are removed from pg_restore's script, and nothing else is."""

import pytest

from primacy.node.migrate.schema import without_internal_options

SET = 'ALTER TABLE ONLY "public"."t" ALTER COLUMN "a" SET ({});\n'
INTERNAL = SET.format("pg_attver=22158952")


def cleaned(script: str) -> str:
    return without_internal_options(script.encode()).decode()


@pytest.mark.parametrize(
    "statement",
    [
        INTERNAL,
        SET.format("pg_attver=1, pg_other=on"),
        INTERNAL.replace("TABLE", "FOREIGN TABLE"),
        INTERNAL.replace('"a"', '"ä "" SET (x=1);\n\'$$ --"'),
        INTERNAL.replace('"public"."t"', '"a"".""b"."\n"'),
    ],
)
def test_a_statement_with_only_internal_options_is_removed(statement: str) -> None:
    assert cleaned(f"BEGIN;\n{statement}{statement}END;\n") == "BEGIN;\nEND;\n"


@pytest.mark.parametrize("place", range(3))
def test_the_users_options_stay(place: int) -> None:
    own = ["n_distinct=5", "n_distinct_inherited=-0.5"]
    mixed = [*own[:place], "pg_attver=1", *own[place:]]

    assert cleaned(SET.format(", ".join(mixed))) == SET.format(", ".join(own))


@pytest.mark.parametrize(
    "text",
    [
        f"COMMENT ON TABLE \"t\" IS 'it''s\n{INTERNAL}';",
        f"COMMENT ON TABLE \"t\" IS E'\\\\''\n{INTERNAL}\\\\';",
        f'CREATE FUNCTION "f"() AS $$\n{INTERNAL}$$;',
        f'CREATE FUNCTION "f"() AS $_X$ $$ $_$ \'\n{INTERNAL}$_X$;',
        'CREATE FUNCTION "f"(integer, integer) RETURN ($1 - $2);',
        'CREATE TABLE "\n' + INTERNAL.replace('"', '""') + '" ();',
        "-- Name: it's \"$$; Type: TABLE; Schema: public; Owner: app",
        'ALTER FOREIGN TABLE ONLY "public"."t" ALTER COLUMN "a" OPTIONS (\n    "pg_attver" \'1\'\n);',
        SET.format("n_distinct=5").replace('"a"', '"pg_attver=1"'),
    ],
)
def test_other_text_stays_and_hides_no_later_statement(text: str) -> None:
    assert cleaned(f"{text}\n{INTERNAL}{text}\n") == f"{text}\n{text}\n"
