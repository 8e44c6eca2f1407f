"""Which of an old server's settings reach the nodes."""

import pytest

from primacy_base.common import adopted_settings, postgres_conf

AS_0_4_0_WROTE_IT = """\
# Carried over from the source of a physical migration; declared settings win.
TimeZone = 'Europe/Berlin'
max_connections = '300'
shared_preload_libraries = 'pg_stat_statements,pg_cron'
tcp_keepalives_idle = '900'
"""


def test_an_earlier_file_yields_to_the_inventory_and_the_keepalives_and_lets_jobs_run():
    lines = adopted_settings.lines(AS_0_4_0_WROTE_IT, declared=["max_connections"])

    assert postgres_conf.settings(lines) == {
        "timezone": "Europe/Berlin",
        "shared_preload_libraries": "pg_stat_statements,pg_cron",
        "cron.use_background_workers": "on",
    }


@pytest.mark.parametrize(
    ("name", "value", "is_carried"),
    [
        ("log_connections", "on", True),
        ("log_line_prefix", "%m ", False),
        ("synchronous_commit", "remote_apply", True),
        ("synchronous_commit", "off", False),
    ],
)
def test_a_setting_is_carried_unless_the_cluster_depends_on_its_own(name, value, is_carried):
    assert adopted_settings.is_carried(name, value) == is_carried


@pytest.mark.parametrize(
    ("source", "jobs"),
    [
        ({"cron.max_running_jobs": "20"}, "7"),
        ({"cron.max_running_jobs": "20", "max_worker_processes": "16"}, "15"),
        ({"cron.max_running_jobs": "3"}, "3"),
    ],
)
def test_no_more_jobs_run_at_once_than_pg_cron_accepts_for_background_workers(source, jobs):
    found = adopted_settings.in_effect({"shared_preload_libraries": "pg_cron"} | source)

    assert found["cron.max_running_jobs"] == jobs
