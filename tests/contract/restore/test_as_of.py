"""Real backups in the lab's S3 are destroyed with a node's role, and restored from their old versions."""

import os
import re
from pathlib import Path

import pytest
from botocore.exceptions import ClientError, ReadTimeoutError
from botocore.response import StreamingBody

from ec2_lab.api import REGION, SECOND_ACCOUNT
from failover_agent.errors import AgentError, RestoreRefused
from primacy.node.backup.bucket import BLOCK_BYTES, Bucket
from primacy.node.backup.named import NamedBackups
from primacy.node.backup.restore import past_repository, preview
from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy.node.backup.storage import LocalStorage
from primacy_base.common import copy_receipt
from rehearsal.waiting import wait_for
from tests.contract.archived_server import CLUSTER, archived_server, as_postgres
from tests.support import intrusion
from tests.support.node_policy import of_backups
from tests.unit.ec2_lab.test_api_rights import Node

from .accounts import Buckets, default_s3
from .test_new_cluster import query

pytestmark = pytest.mark.needs("root")


class Story:
    """Rows: 1 in a backup, 2 in a named one, 3 before `target`, then 4. The damage follows `as_of_s`."""

    def __init__(self, server, s3):
        self.server = server
        self.s3 = s3
        self.buckets = Buckets(s3, CLUSTER)
        self.buckets.replicate()
        node = Node(s3.region)
        node.may(*of_backups(self.buckets.own))
        self.nodes_key = node.keys.access_key
        self.node = s3.client(self.nodes_key)
        self.target = self._back_up()
        self.as_of_s = intrusion.next_second()
        self._destroy()

    def _back_up(self):
        server = self.server
        repository = server.place / "repo"
        server.ask("insert into rows values (2)")
        server.pgbackrest("--type=full", "--archive-copy", "backup")
        label = max(repository.glob(f"backup/{CLUSTER}/*F")).name
        NamedBackups(LocalStorage(), repository, CLUSTER).keep("kept", {"label": label})
        server.ask("insert into rows values (3)")
        target = server.ask("select clock_timestamp()")
        server.pgbackrest("--type=incr", "backup")
        server.ask("insert into rows values (4)")
        server.pgbackrest("check")
        self._write(f"backup/{CLUSTER}/backup.info", b"")  # each backup overwrites it
        for file in filter(Path.is_file, repository.rglob("*")):
            self._write(file.relative_to(repository), file.read_bytes())
        return target

    def _destroy(self):
        """Also plant a later timeline and generation, and bury the catalog under a page of versions."""
        buckets = self.buckets
        intrusion.destroy(self.node, buckets.own)
        archive = f"archive/{CLUSTER}/{self.server.bin_dir.parent.name}-1"
        self._write(f"{archive}/0000000900000000/planted", b"")
        for _ in range(1000):
            self._write(f"backup/{CLUSTER}/backup.info", b"overwritten")
        self._write(f"backup/{CLUSTER}-g2/backup.info", b"")
        left = intrusion.objects(self.node, buckets.own)
        left.pop(copy_receipt.KEY, None)  # it is not replicated
        wait_for(
            "the damage in the copy", lambda: intrusion.objects(buckets.second, buckets.copy) == left, 60
        )

    def _write(self, path, content):
        self.node.put_object(Bucket=self.buckets.own, Key=f"primacy/{path}", Body=content)

    def config(self, bucket):
        path = self.server.place / f"{bucket}.conf"
        options = (
            f"repo1-type=s3\nrepo1-path=/primacy\nrepo1-s3-bucket={bucket}\nrepo1-s3-region={REGION}\n"
            f"repo1-s3-endpoint=127.0.0.1:{self.s3.https}\nrepo1-s3-uri-style=path\n"
            f"repo1-storage-ca-file={self.s3.authority}\nio-timeout=20"
        )
        path.write_text(re.sub("repo1-path=.*", options, self.server.config.read_text()))
        return path

    def preview(self, bucket, typed, **options):
        return preview.preview(REGION, [bucket], CLUSTER, typed, self.server.bin_dir.parent.name, **options)

    def restore(self, bucket, typed):
        """Plan and restore as restore.yml does, and return the rows."""
        plan = self.preview(bucket, typed, as_of=str(self.as_of_s))
        paths = map(str, (self.server.bin_dir, self.server.place / bucket, self.config(bucket)))
        NewCluster(Request(*paths, CLUSTER, plan["target"], as_of_s=plan["as_of_s"])).run()
        return query(self.server, bucket)


@pytest.fixture(scope="module")
def story(tmp_path_factory):
    with archived_server(bundles=True) as server, default_s3(tmp_path_factory.mktemp("s3")) as s3:
        yield Story(server, s3)


def test_a_node_cannot_delete_a_version(story):
    with pytest.raises(ClientError, match="AccessDenied"):
        story.node.delete_object(**intrusion.versions(story.node, story.buckets.own)[0])


def test_the_refusal_of_a_plain_restore_names_a_time_that_works(story):
    with pytest.raises(RestoreRefused) as refused:
        story.preview(story.buckets.own, {}, generation=1)

    named = refused.value.hint.partition("restore_as_of=")[2]
    assert story.preview(story.buckets.own, {}, as_of=named)["as_of_s"] >= story.as_of_s


@pytest.mark.parametrize(
    ("as_of", "typed", "cause"),
    [
        ("2999-01-01 00:00", {}, "before now"),
        ("soon", {}, "a time such as"),
        ("2 days ago", {}, "Old versions expire"),
        ("2 days ago", {"time": "1 day ago"}, "before restore_to"),
    ],
)
def test_a_time_that_cannot_work_is_refused(story, as_of, typed, cause):
    with pytest.raises(RestoreRefused, match=cause):
        story.preview(story.buckets.own, typed, as_of=as_of)


@pytest.mark.parametrize(("kind", "rows"), [("latest", "1 2 3 4"), ("time", "1 2 3"), ("named", "1 2")])
def test_the_old_versions_are_restored(story, monkeypatch, kind, rows):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", story.nodes_key)
    typed = {"latest": {}, "time": {"time": story.target}, "named": {"backup": "kept"}}[kind]

    assert story.restore(story.buckets.own, typed) == rows
    assert list(story.server.place.glob("past-*")) == []


def test_the_other_account_restores_its_copy_without_any_access_to_the_first(story, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", SECOND_ACCOUNT)
    with pytest.raises(AgentError, match="403"):
        story.preview(story.buckets.own, {})

    assert story.restore(story.buckets.copy, {}) == "1 2 3 4"


def test_the_versions_are_served_only_with_the_configurations_key(story, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", story.nodes_key)
    config = story.config(story.buckets.own)
    past, _ = past_repository.load(config, story.as_of_s, print)

    with past_repository.served(past, config, "postgres") as served:
        listing = ("pgbackrest", f"--config={served}", "repo-ls", "backup")
        assert as_postgres(*listing) == CLUSTER
        assert "403" in as_postgres("env", "PGBACKREST_REPO1_S3_KEY=other", *listing, ends_well=False)


def test_a_transfer_that_keeps_breaking_off_continues_where_it_was(story, monkeypatch):
    def one_block(body, size):
        yield body.read(size)
        raise ReadTimeoutError(endpoint_url="")

    content = os.urandom(5 * BLOCK_BYTES)
    bucket = Bucket(story.buckets.own, REGION)
    bucket.write("/large", content)
    (version,) = bucket.versions("/large")
    bucket.delete("/large")
    monkeypatch.setattr(StreamingBody, "iter_chunks", one_block)

    assert b"".join(bucket.blocks(version, range(7, version.size - 3))) == content[7:-3]
