"""Logical replication into and out of the cluster, set up without options, as users do.

Rows are compared after the source's last row has been written.
"""

from __future__ import annotations

import itertools
import re
import threading
from collections.abc import Set
from pathlib import Path
from typing import Protocol, Self

from psycopg.conninfo import make_conninfo

from primacy_base.common.quoting import literal
from rehearsal.clients.program import Client
from rehearsal.list_append.application import NAME, Application
from rehearsal.list_append.history import Copy
from rehearsal.list_append.plain_server import PlainServer, program
from rehearsal.waiting import wait_for

FEED_S = 0.2
SOON_S = 300.0
# pg_recvlogical reconnects by itself, but exits if it loses a connection that it is just setting up.
RESTARTING = 'trap "kill \\$!; exit" TERM; while :; do "$@" & wait $!; sleep 5; done'
LAST_ELEMENT = 0  # the run appends it after the sessions have ended
DECODED_REQUEST = re.compile(rf"table {NAME}\.requests: INSERT: .* element\[integer\]:(\d+)")
COPIED = """
    select count(*) from pg_subscription_rel join pg_subscription on oid = srsubid
    where subname = '{}' and srsubstate = 'r'
"""
DROP_SLOT = """
    select case when active then pg_terminate_backend(active_pid)::text
                else pg_drop_replication_slot(slot_name)::text end || 'found'
    from pg_replication_slots where slot_name = '{}'
"""


class Follower(Protocol):
    slot: str  # on the cluster; empty: none

    def __enter__(self) -> Self: ...

    def __exit__(self, *_: object) -> None: ...

    def remove(self) -> None:
        """Remove its objects from the cluster, after it has stopped."""

    def end_source(self) -> int:
        """Return the source's last row."""

    def received(self) -> Set[int]: ...

    def copy(self) -> Copy: ...


def drop_slot(application: Application, slot: str) -> None:
    """Drop a slot on the primary, if it is there."""
    wait_for(f"the end of the slot {slot}", lambda: not application.sql(DROP_SLOT.format(slot)), SOON_S)


class SubscriptionOnTheCluster:
    """The cluster subscribes to a table of the plain server, which gets five rows a second."""

    slot = ""

    def __init__(self, application: Application, publisher: PlainServer) -> None:
        self._application = application
        self._publisher = publisher
        self._has_ended = threading.Event()
        self._feeder = threading.Thread(target=self._feed, daemon=True)

    def __enter__(self) -> Self:
        self._publisher.execute(
            f"create table {NAME}.feed (id integer primary key)",
            f"create publication {NAME} for table {NAME}.feed",
        )
        self._feeder.start()
        connection = literal(self._publisher.from_the_cluster)
        self._application.sql(f"create subscription {NAME} connection {connection} publication {NAME}")
        wait_for("the first copy", lambda: self._application.sql(COPIED.format(NAME)) == "1", SOON_S)
        return self

    def __exit__(self, *_: object) -> None:
        self._has_ended.set()
        self._feeder.join()

    def remove(self) -> None:
        alter = f"alter subscription {NAME}"
        self._application.sql(
            f"{alter} disable", f"{alter} set (slot_name = none)", f"drop subscription {NAME}"
        )

    def _feed(self) -> None:
        with self._publisher.connect() as connection:
            for row in itertools.count(1):
                connection.execute(f"insert into {NAME}.feed values (%s)", (row,))
                if self._has_ended.wait(FEED_S):
                    return

    def end_source(self) -> int:
        self.__exit__()
        return max(self._source())

    def _source(self) -> set[int]:
        return self._publisher.column(f"select id from {NAME}.feed")

    def received(self) -> Set[int]:
        return self._application.column("id", "feed")

    def copy(self) -> Copy:
        return Copy("the subscription on the cluster", self._source(), self.received())


class SubscriptionOfTheCluster:
    """The plain server subscribes to the cluster. The name becomes its slot's, and its application_name."""

    def __init__(self, application: Application, subscriber: PlainServer, name: str) -> None:
        self._application = application
        self._subscriber = subscriber
        self.slot = name

    def __enter__(self) -> Self:
        self._application.sql(f"create publication {NAME} for table {NAME}.requests")
        connection = literal(make_conninfo(**self._application.replication_parameters()))
        self._subscriber.execute(
            f"create table {NAME}.requests (request integer, element integer primary key)",
            f"create subscription {self.slot} connection {connection} publication {NAME}",
        )
        wait_for("the first copy", lambda: self._subscriber.column(COPIED.format(self.slot)) == {1}, SOON_S)
        return self

    def __exit__(self, *_: object) -> None:
        self._subscriber.execute(f"alter subscription {self.slot} disable")

    def remove(self) -> None:
        drop_slot(self._application, self.slot)
        self._application.sql(f"drop publication {NAME}")

    def end_source(self) -> int:
        return LAST_ELEMENT

    def received(self) -> Set[int]:
        return self._subscriber.column(f"select element from {NAME}.requests")

    def copy(self) -> Copy:
        source = self._application.column("element", "requests")
        return Copy(f"the subscription {self.slot} of another server", source, self.received())


class SlotConsumer(Client):
    """Change data capture with pg_recvlogical. It may get a change twice, but none from before its slot."""

    def __init__(self, application: Application, log: Path, slot: str, failover: bool = False) -> None:
        parameters = application.replication_parameters()
        password = f"PGPASSWORD={parameters.pop('password')}"
        options = (f"--dbname={make_conninfo(**parameters)}", f"--slot={slot}", "--start", "--file=-")
        intervals = ("--fsync-interval=1", "--status-interval=1")
        argv = ("env", password, "sh", "-c", RESTARTING, "-", program("pg_recvlogical"), *options, *intervals)
        super().__init__("pg_recvlogical", application.daemon(*argv, log=log), self._decode, f"See {log}.")
        self.slot = slot
        self._application = application
        self._options = ", failover => true" if failover else ""
        self._earlier: set[int] = set()
        self._meanwhile: set[int] = set()
        self._received: set[int] = set()

    def __enter__(self) -> Self:
        create = f"pg_create_logical_replication_slot('{self.slot}', 'test_decoding'{self._options})"
        self._earlier = self._elements()
        self._application.sql(f"select {create}")
        self._meanwhile = self._elements() - self._earlier
        return super().__enter__()

    def remove(self) -> None:
        drop_slot(self._application, self.slot)

    def _elements(self) -> set[int]:
        return self._application.column("element", "requests")

    def _decode(self, line: str) -> None:
        if found := DECODED_REQUEST.match(line):
            self._received.add(int(found[1]))

    def end_source(self) -> int:
        return LAST_ELEMENT

    def received(self) -> Set[int]:
        return self._received

    def copy(self) -> Copy:
        source = self._elements() - self._earlier
        return Copy(f"the consumer of the slot {self.slot}", source, set(self._received), self._meanwhile)
