"""A client whose rows a sequence numbers. It runs on an application host, until its standard input ends.

For each acknowledged commit it prints JSON: the row's ID, and the times of the request and of the answer.
"""

from __future__ import annotations

import contextlib
import json
import sys
import threading
import time

import psycopg

REST_S = 0.1  # between an answer and the next request
INSERT = "insert into orders default values returning id"


def write() -> None:
    while True:
        with contextlib.suppress(psycopg.Error), psycopg.connect(sys.argv[1], autocommit=True) as session:
            while True:
                sent = time.time()
                ((number,),) = session.execute(INSERT).fetchall()
                print(json.dumps([number, sent, time.time()]), flush=True)
                time.sleep(REST_S)
        time.sleep(REST_S)


if __name__ == "__main__":
    threading.Thread(target=write, daemon=True).start()
    sys.stdin.read()
