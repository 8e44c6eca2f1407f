"""`primacy_audit` loads pgaudit beside the user's libraries, and the user's settings win."""

import pytest

from primacy_base.inventory import audit

ADOPTED = "work_mem = '8MB'\nshared_preload_libraries = 'pg_cron'\n"


@pytest.mark.parametrize(
    ("declared", "adopted", "loaded"),
    [
        (None, "", "pgaudit"),
        ({"shared_preload_libraries": ""}, ADOPTED, "pgaudit"),
        ({"shared_preload_libraries": None}, ADOPTED, "pg_cron, pgaudit"),
        ({"Shared_Preload_Libraries": ["a", "b"]}, ADOPTED, "a, b, pgaudit"),
        ({"shared_preload_libraries": "pgaudit,a"}, "", "pgaudit,a"),
        ({"shared_preload_libraries": 'a, "$libdir/pgaudit"'}, "", 'a, "$libdir/pgaudit"'),
        ({"shared_preload_libraries": "pgauditlogtofile"}, "", "pgauditlogtofile, pgaudit"),
    ],
)
def test_pgaudit_is_loaded_once_and_no_other_library_is_dropped(declared, adopted, loaded):
    assert audit.settings(declared, adopted)["shared_preload_libraries"] == loaded


def test_a_declared_setting_replaces_the_default():
    found = audit.settings({"PGAUDIT.LOG": "write", "log_disconnections": False, "work_mem": "8MB"})

    assert (found["pgaudit.log"], found["log_disconnections"], found["work_mem"]) == ("write", False, "8MB")
    assert found["log_connections"] is True
