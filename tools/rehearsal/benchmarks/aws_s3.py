"""`./run measure --s3`: one million rows to S3 and back with aws_s3, against COPY to a local file and back.

CPU time is that of PostgreSQL's unit on the primary, which includes the extension's program but not S3.
"""

from __future__ import annotations

from collections.abc import Iterator

from rehearsal import aws
from rehearsal.benchmarks import cost
from rehearsal.benchmarks.series import Reading
from rehearsal.cluster import Cluster
from rehearsal.errors import RehearsalError

BUCKET = "tables"
ROWS = 1_000_000
FILE = "/srv/postgresql/rows.csv"
FILL = """
DROP TABLE IF EXISTS exported, imported;
CREATE TABLE exported AS
  SELECT n AS id, md5(n::text) AS name, (n % 100000 / 100.0)::numeric(10, 2) AS price,
         timestamptz '2025-01-01' + n * interval '1 s' AS at, 'note, ' || n AS note
    FROM generate_series(1, {rows}) AS n;
CREATE TABLE imported (LIKE exported, PRIMARY KEY (id))
"""
LOCAL = (f"COPY (TABLE exported) TO '{FILE}' (FORMAT csv)", f"COPY imported FROM '{FILE}' (FORMAT csv)")
EXPORT = f"SELECT * FROM aws_s3.query_export_to_s3('TABLE exported', '{BUCKET}', 'rows', NULL, 'FORMAT csv')"  # noqa: S608
IMPORT = f"SELECT aws_s3.table_import_from_s3('imported', '', '(FORMAT csv)', '{BUCKET}', 'rows', NULL)"


def measure(cluster: Cluster, _nodes: int, runs: int) -> Iterator[Reading]:
    prepare(cluster)
    for table in ("with a primary key", "without an index"):
        for _ in range(runs):
            local, through_s3 = _round_trip(cluster, *LOCAL), _round_trip(cluster, EXPORT, IMPORT)
            for what, value in through_s3.items():
                yield Reading(f"{table}, COPY: {what}, s", local[what])
                yield Reading(f"{table}, aws_s3: {what}, s", value)
                yield Reading(f"{table}, aws_s3 to COPY: {what}, ratio", value / local[what])
        sql(cluster, "ALTER TABLE imported DROP CONSTRAINT IF EXISTS imported_pkey")
    cluster.lab.execute(cluster.primary(), "rm", FILE)


def prepare(cluster: Cluster, rows: int = ROWS) -> None:
    """Create the bucket and the tables."""
    s3 = aws.client(cluster.lab, "s3")
    if BUCKET not in {bucket["Name"] for bucket in s3.list_buckets()["Buckets"]}:
        aws.create_bucket(cluster.lab, BUCKET)
    sql(cluster, f"SET ROLE app; {FILL.format(rows=rows)}")
    sql(cluster, "VACUUM exported")


def sql(cluster: Cluster, statement: str, node: str = "") -> str:
    """Run a statement as superuser in the database `app`, by default on the primary."""
    words = ("psql", "-h", "/run/postgresql", "-d", "app", "-XAtqc", statement)
    return cluster.as_superuser(node or cluster.primary(), *words, timeout_s=600).strip()


def checksum(cluster: Cluster, table: str, node: str = "") -> str:
    """Return the table's row count, and a sum of its rows' hashes."""
    return sql(cluster, f"SELECT count(*), sum(hashtextextended(t::text, 0)) FROM {table} t", node)  # noqa: S608


def _round_trip(cluster: Cluster, out: str, back: str) -> dict[str, float]:
    sql(cluster, "TRUNCATE imported")
    cluster.settle()
    (out_s, out_cpu_s), (in_s, in_cpu_s) = _timed(cluster, out), _timed(cluster, back)
    if checksum(cluster, "imported") != checksum(cluster, "exported"):
        raise RehearsalError("the imported rows differ from the exported ones", hint="Run again with --keep.")
    return {"out": out_s, "in": in_s, "out and in": out_s + in_s, "CPU time": out_cpu_s + in_cpu_s}


def _timed(cluster: Cluster, statement: str) -> tuple[float, float]:
    """Return the statement's time as psql measures it, and the CPU time."""
    node = cluster.primary()
    words = ("psql", "-h", "/run/postgresql", "-d", "app", "-XAtq", "-c", r"\timing on", "-c", statement)
    before_s = _cpu_s(cluster, node)
    took_ms = cluster.as_superuser(node, *words, timeout_s=600).rpartition("Time: ")[2].split()[0]
    return float(took_ms) / 1000, _cpu_s(cluster, node) - before_s


def _cpu_s(cluster: Cluster, node: str) -> float:
    usage = cluster.lab.execute(node, "sh", "-c", cost.USAGE, "usage", "primacy-postgresql.service")
    return int(usage.partition("cpu_us")[2].split()[0]) / 1e6
