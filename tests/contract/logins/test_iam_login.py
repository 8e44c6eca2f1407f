"""A real PostgreSQL asks the verifier's process, with the pg_hba.conf lines of the inventory."""

from __future__ import annotations

import json
import shutil
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import psycopg
import pytest

from failover_agent.paths import NODE_PROGRAM
from primacy_base.inventory import iam_logins
from tests.contract.databases.test_settings_rendered import as_postgres, free_port
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.support.iam_tokens import PRINCIPAL, SETTINGS, claims, jwks, signed
from tests.unit.ec2_lab.api_lab import served

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.usefixtures("built_with_ldap")]


def issuer(_environ: Any, start_response: Any) -> list[bytes]:
    start_response("200 OK", [])
    return [jwks()]


def start_postgres(stack: ExitStack, verifier_port: int) -> tuple[Path, int]:
    place, port = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pg-iam-"))), free_port()
    shutil.chown(place, USER, USER)
    as_postgres(newest_bin_dir() / "initdb", "-N", "-D", place / "data", "-U", "orders")
    lines = "\n".join(iam_logins.hba_lines([{"role": "orders", "principals": PRINCIPAL}], ["127.0.0.1/32"]))
    (place / "data/pg_hba.conf").write_text(
        lines.replace("hostssl", "host").replace("=390", f"={verifier_port}")
    )
    control = (newest_bin_dir() / "pg_ctl", "-D", place / "data", "-s", "-w")
    as_postgres(*control, "-l", place / "log", "-o", f"-p {port} -h 127.0.0.1 -k {place} -F", "start")
    stack.callback(as_postgres, *control, "-mi", "stop")
    return place / "log", port


def test_a_token_logs_in_with_stored_keys_until_its_principal_is_removed(tmp_path: Path) -> None:
    settings, own_port = tmp_path / "settings", free_port()
    program = [NODE_PROGRAM, "iam-login", f"--settings={settings}"]
    program += [f"--keys={tmp_path}", f"--port={own_port}"]
    good = signed(claims(int(time.time())) | {"padding": "x" * 9000}).decode()
    expired = signed(claims(int(time.time()) - 901)).decode()
    with ExitStack() as stack:
        output = stack.enter_context((tmp_path / "output").open("w"))
        log, port = start_postgres(stack, own_port)

        def start() -> subprocess.Popen[bytes]:
            process = stack.enter_context(subprocess.Popen(program, stderr=output))
            stack.callback(process.kill)
            subprocess.run([*program, "--check=60"], check=True)
            return process

        def logs_in(token: str) -> bool:
            try:
                psycopg.connect(
                    host="127.0.0.1", port=port, user="orders", password=token, dbname=USER
                ).close()
            except psycopg.OperationalError:
                return False
            return True

        with served(issuer) as keys_port:
            given = SETTINGS | {"keys_endpoint_url": f"http://127.0.0.1:{keys_port}"}
            settings.write_text(json.dumps(given))
            first = start()
        assert (logs_in(good), logs_in(expired)) == (True, False)
        first.kill()
        first.wait()
        assert not logs_in(good)
        start()
        assert logs_in(good)
        settings.write_text(json.dumps(given | {"principals": {}}))
        assert not logs_in(good)

        logs = log.read_text() + (tmp_path / "output").read_text()
        assert "LDAP diagnostics: the token has expired" in logs
        assert f"event=login_accepted role=orders sub={PRINCIPAL} jti=id-1" in logs
        assert not any(part[:40] in logs for part in (*good.split("."), *expired.split(".")))
