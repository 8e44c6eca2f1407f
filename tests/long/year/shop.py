"""The application, on an application host. It has only its IAM role and the host's service file.

`write CLUSTER` inserts an order each second, at the secret's host and through the pool, and logs commits.
`call CLUSTER` answers the requests in its argument, a JSON list of `[function, arguments]`.
"""

import json
import os
import sys
import threading
import time
from pathlib import Path

import boto3
import psycopg

LOG = "/var/lib/shop/commits"
PATIENT = {"connect_timeout": 20, "keepalives_idle": 2, "keepalives_interval": 2, "keepalives_count": 10}
REFUSED = ("authentication failed", "not permitted to log in", "no such user", "pg_hba.conf", "pool_hba.conf")
REFUSED += ("unable to get session context",)  # all that pgpool-II says to a role with NOLOGIN
CLUSTER = sys.argv[2]
secrets, sts = boto3.client("secretsmanager"), boto3.client("sts")


def secret(role):
    return json.loads(secrets.get_secret_value(SecretId=f"primacy/{CLUSTER}/roles/{role}")["SecretString"])


def token(role):
    found = sts.get_web_identity_token(
        Audience=[f"primacy:{CLUSTER}:{role}"], SigningAlgorithm="ES384", DurationSeconds=300
    )
    return secret("app") | {"username": role, "password": found["WebIdentityToken"]}


def connect(way, login):
    """Connect to the secret's own host, or to a service. Only the secret's authority is trusted."""
    authority = f"/run/shop-{os.getpid()}-{threading.get_ident()}.crt"
    Path(authority).write_text(login["ca"])
    direct = {"host": login["host"], "port": login["port"], "target_session_attrs": "read-write"}
    return psycopg.connect(
        **(direct if way == "direct" else {"service": way}),
        user=login["username"],
        password=login["password"],
        dbname=login["dbname"],
        sslmode="verify-full",
        sslrootcert=authority,
        autocommit=True,
        prepare_threshold=None,
        **PATIENT,
    )


def log_in(way, login):
    """Return `admitted`, `refused`, or an error that says nothing about the login."""
    try:
        with connect(way, login) as session:
            session.execute("SELECT 1")
    except psycopg.Error as error:
        return "refused" if any(text in str(error) for text in REFUSED) else str(error)
    return "admitted"


def query(way, statement):
    with connect(way, secret("app")) as session:
        return session.execute(statement).fetchall()


def write(way, log):
    login = None
    while True:
        try:
            login = login or secret("app")
            with connect(way, login) as session:
                for _ in range(30):  # a pool's lifetime of a connection
                    order = time.time_ns()
                    session.execute("INSERT INTO orders VALUES (%s, %s, md5(%s))", (order, way, str(order)))
                    log.write(f"{order} {way}\n")
                    time.sleep(1)
        except Exception as error:
            print(way, login and login["username"], *str(error).split(), flush=True)
            if "certificate" in str(error) or any(text in str(error) for text in REFUSED):
                login = None
            time.sleep(2)


if sys.argv[1] == "write":
    with Path(LOG).open("a", buffering=1) as commits:
        threading.Thread(target=write, args=("pool", commits)).start()
        write("direct", commits)
else:
    print(json.dumps([globals()[name](*arguments) for name, arguments in json.loads(sys.argv[3])]))
