"""IAM logins that cannot work are refused by name, poolers reject the others, and the account is checked."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from click.testing import CliRunner
from tests.support.iam_tokens import ACCOUNT, PRINCIPAL
from tests.unit.ec2_lab.api_lab import fresh_lab

from primacy.cli.main import main
from primacy.controller.iam_issuers import issuers
from primacy.inventory import iam_logins, pooler_hba, variables
from primacy.verify_account import iam_tokens

LOGIN = {"role": "orders", "principals": [PRINCIPAL]}
VALUES = {"postgresql_roles": [{"name": "orders", "attributes": "LOGIN"}], "postgresql_iam_logins": [LOGIN]}


@pytest.mark.parametrize(
    ("changed", "problem"),
    [
        ({"postgresql_version": 13}, "needs PostgreSQL 14"),
        ({"postgresql_roles": [{"name": "orders"}]}, "can log in"),
        ({"postgresql_roles": [{"name": "orders", "password_file": "x"}]}, "password_file"),
        ({"postgresql_hba_entries": [{"database": "all", "user": "orders", "address": "all"}]}, "also in"),
        ({"postgresql_iam_issuers": {ACCOUNT: "http://example.org"}}, "postgresql_iam_issuers"),
        ({"postgresql_iam_logins": [LOGIN, LOGIN]}, "twice"),
        ({"postgresql_iam_logins": [LOGIN | {"networks": ["poolers"]}]}, "cannot pass tokens"),
        ({"postgresql_iam_logins": [LOGIN | {"databases": []}]}, "no databases"),
        ({"postgresql_iam_logins": [LOGIN | {"principals": "arn:aws:iam::*:role/a"}]}, "the principal"),
    ],
)
def test_a_login_that_cannot_work_is_refused(changed: dict[str, Any], problem: str) -> None:
    assert variables.problems(VALUES, {}) == []
    (found,) = variables.problems(VALUES | changed, {})
    assert problem in found


@pytest.mark.parametrize("pooler", ["pgpool", "pgbouncer"])
def test_a_pooler_rejects_the_role_before_it_admits_anyone(pooler: str) -> None:
    lines = pooler_hba.lines(iam_logins.for_poolers(None, [LOGIN]), pooler, ["10.0.0.0/16"], ["10.0.0.5"])

    first = next(at for at, line in enumerate(lines) if not line.endswith("reject"))
    assert 'hostssl  all  "orders"  0.0.0.0/0  reject' in lines[:first]


def test_the_controllers_programs_need_federation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    command = ["token", "orders", "--cluster", "shop", "--region", "eu-central-1"]
    with fresh_lab(tmp_path) as lab:
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{lab.port}")
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIACONTROLLER")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "x")
        session, own = boto3.Session(region_name="eu-central-1"), SimpleNamespace(client=lab.client)
        with pytest.raises(SystemExit, match="FederationDisabled"):
            issuers(own, {"orders": [PRINCIPAL]}, {})
        with pytest.raises(SystemExit, match="IssuerUnknown"):
            issuers(own, {"orders": ["arn:aws:iam::210987654321:role/a"]}, {})
        assert [one["as_assumed"] for one in iam_tokens.look(session)] == [None]
        assert "enable-outbound" in CliRunner().invoke(main, command).output

        url = lab.client("iam").enable_outbound_web_identity_federation()["IssuerIdentifier"]

        assert issuers(own, {"orders": [PRINCIPAL]}, {}) == {url: ACCOUNT}
        assert CliRunner().invoke(main, command).output.count(".") == 2
        assert [one["as_assumed"] for one in iam_tokens.look(session)] == [True, True]
        assert lab.client("iam").list_roles()["Roles"] == []
