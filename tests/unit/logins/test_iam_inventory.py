"""IAM logins that cannot work are refused by name, poolers reject the others, and the account is checked."""

from __future__ import annotations

import re
import textwrap
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from botocore.stub import Stubber
from click.testing import CliRunner
from tests.support.iam_tokens import ACCOUNT, PRINCIPAL
from tests.unit.ec2_lab.api_lab import fresh_lab

from primacy.cli.main import main
from primacy.controller import aws
from primacy.controller.iam_issuers import issuers
from primacy.controller.verify_account import iam_tokens
from primacy_base.common.errors import Failure
from primacy_base.inventory import iam_logins, pooler_hba, variables

PAGE = Path(__file__).parents[3] / "docs/how-to/iam-logins.md"
LOGIN = {"role": "orders", "principals": [PRINCIPAL]}
VALUES = {"postgresql_roles": [{"name": "orders", "attributes": "LOGIN"}], "postgresql_iam_logins": [LOGIN]}


@pytest.mark.parametrize(
    ("changed", "problem"),
    [
        ({"postgresql_version": 13}, "cuts passwords short"),
        ({"postgresql_roles": [{"name": "orders"}]}, "can log in"),
        ({"postgresql_roles": [{"name": "orders", "password_file": "x"}]}, "password_file"),
        ({"postgresql_hba_entries": [{"database": "all", "user": "orders", "address": "all"}]}, "also in"),
        ({"postgresql_iam_issuers": {ACCOUNT: "http://example.org"}}, "postgresql_iam_issuers"),
        ({"postgresql_roles": [{"name": "a", "password_file": "x", "attributes": "PASSWORD NULL"}]}, "both"),
        ({"postgresql_iam_logins": [{"role": "orders"}]}, "no principals"),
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


def test_a_role_without_principals_is_rejected_everywhere() -> None:
    nobody = [LOGIN | {"principals": []}]

    (line,) = iam_logins.hba_lines(nobody, ["10.0.0.0/16"])

    assert line.split() == ["host", "all,replication", '"orders"', "all", "reject"]
    assert (iam_logins.principals(nobody), len(iam_logins.for_poolers(None, nobody))) == ({}, 1)


def test_the_manuals_permission_set_matches_no_other() -> None:
    (example,) = re.findall(r"`(role/aws-reserved/[^`]+)`", PAGE.read_text())
    (arn,) = iam_logins.principals([LOGIN | {"principals": f"arn:aws:iam::{ACCOUNT}:{example}"}])["orders"]

    sso = f"arn:aws:iam::{ACCOUNT}:role/aws-reserved/sso.amazonaws.com/eu-west-1/AWSReservedSSO_"
    assert [name for name in ("DBA", "DBA_Read") if fnmatchcase(f"{sso}{name}_{'0' * 16}", arn)] == ["DBA"]


def test_the_manuals_client_names_a_region_and_shortens_its_token_near_the_sessions_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delenv("AWS_DEFAULT_REGION", raising=False)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIAAPPLICATION")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "x")
    example: dict[str, Any] = {}
    code = re.findall(r"^    import time\n.*?(?=^#)", PAGE.read_text(), re.M | re.S)[0]
    exec(textwrap.dedent(code), example)  # noqa: S102
    example["psycopg"] = SimpleNamespace(connect=lambda _, password, **__: password)

    with Stubber(example["sts"]) as sts:
        for _ in range(2):
            sts.add_client_error("get_web_identity_token", "SessionDurationEscalationException")
        sts.add_response(
            "get_web_identity_token", {"WebIdentityToken": "new", "Expiration": datetime.now(UTC)}
        )

        assert (example["connect"](""), example["sts"].meta.region_name) == ("new", "eu-central-1")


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
        client = aws.clients(aws.session("eu-central-1"))
        with pytest.raises(Failure, match="FederationDisabled"):
            issuers(lab.client, {"orders": [PRINCIPAL]}, {})
        with pytest.raises(Failure, match="IssuerUnknown"):
            issuers(lab.client, {"orders": ["arn:aws:iam::210987654321:role/a"]}, {})
        assert [one.as_assumed for one in iam_tokens.run_tests(client)] == [None]
        assert "enable-outbound" in CliRunner().invoke(main, command).output

        url = lab.client("iam").enable_outbound_web_identity_federation()["IssuerIdentifier"]

        assert issuers(lab.client, {"orders": [PRINCIPAL]}, {}) == {url: ACCOUNT}
        assert CliRunner().invoke(main, command).output.count(".") == 2
        assert [one.as_assumed for one in iam_tokens.run_tests(client)] == [True, True]
        assert lab.client("iam").list_roles()["Roles"] == []
