"""Poolers open no more connections than PostgreSQL has, and get settings as their manuals write them."""

from __future__ import annotations

import pytest

from primacy_base.inventory import Refused, pooling


@pytest.mark.parametrize("poolers", [1, 3, 16])
@pytest.mark.parametrize("addresses", [1, 2, 3])
def test_all_poolers_together_fit_even_if_every_address_leads_to_one_server(
    poolers: int, addresses: int
) -> None:
    served = pooling.children(135, poolers, addresses)

    assert 135 - poolers * addresses < served * poolers * addresses <= 135


def test_the_queue_holds_all_clients_that_may_wait() -> None:
    assert pooling.backlog_multiplier(1000, 22) * 22 >= 1000


def test_settings_are_quoted_for_pgpool_and_plain_for_pgbouncer() -> None:
    settings = {"client_idle_limit": 600, "log_connections": True, "reset_query_list": "ABORT; DISCARD ALL"}

    assert pooling.pgpool_lines(settings) == [
        "client_idle_limit = '600'",
        "log_connections = 'on'",
        "reset_query_list = 'ABORT; DISCARD ALL'",
    ]
    assert pooling.pgbouncer_lines(settings) == [
        "client_idle_limit = 600",
        "log_connections = 1",
        "reset_query_list = ABORT; DISCARD ALL",
    ]


@pytest.mark.parametrize(
    ("settings", "code"),
    [
        ({"listen_port": 5432}, "SettingNotYours"),
        ({"port = 1\nssl": "off"}, "SettingRefused"),
        ({"log_prefix": "one\nport = 1"}, "SettingRefused"),
    ],
)
def test_a_setting_that_the_role_decides_or_that_would_add_a_line_is_refused(
    settings: dict[str, object], code: str
) -> None:
    with pytest.raises(Refused, match=f"^{code}: "):
        pooling.pgbouncer_lines(settings)


@pytest.mark.parametrize("name", pooling.IDLE_TIMEOUTS)
def test_an_idle_timeout_is_warned_of_where_pgpool_has_a_second_server(name: str) -> None:
    (warning,) = pooling.pgpool_warnings({}, {name: "5s"}, splits=True)

    assert warning.startswith("IdleTimeoutEndsBusySessions: ")
    assert pooling.pgpool_warnings({}, {name: "5s"}, splits=False) == []
    assert pooling.pgpool_warnings({}, {name: 0}, splits=True) == []


def test_turning_the_connection_cache_on_is_warned_of() -> None:
    (warning,) = pooling.pgpool_warnings({"connection_cache": True}, {}, splits=False)

    assert warning.startswith("OldPasswordsStay: ")
    assert pooling.pgpool_warnings({"connection_cache": "off"}, {}, splits=False) == []


def test_serializable_by_default_is_warned_of_where_reads_go_to_a_standby() -> None:
    (warning,) = pooling.pgpool_warnings({}, {"default_transaction_isolation": "SERIALIZABLE"}, splits=True)

    assert warning.startswith("StandbyRefusesReads: ")


@pytest.mark.parametrize(
    ("split_roles", "settings", "splits"),
    [
        ([], {}, False),
        ([], {"user_redirect_preference_list": "app:primary", "load_balance_mode": True}, False),
        ([], {"app_name_redirect_preference_list": "report:standby"}, True),
        (["reports"], {}, True),
    ],
)
def test_pgpool_uses_standbys_only_if_the_inventory_asks(
    split_roles: list[str], settings: dict[str, object], splits: bool
) -> None:
    assert pooling.pgpool_splits(split_roles, settings) is splits


@pytest.mark.parametrize("role", ["app,reports", "app:standby", "o'brien", "", True])
def test_a_split_role_that_pgpool_cannot_match_is_refused(role: str) -> None:
    with pytest.raises(Refused, match=r"^SettingRefused: "):
        pooling.pgpool_splits([role], {})
