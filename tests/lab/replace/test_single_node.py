"""The only node of a development cluster loses its instance."""

import pytest

from primacy.controller.replacement import data_volume_of
from tests.lab.clusters import INIT_DEVELOPMENT

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

CLUSTER = INIT_DEVELOPMENT


def test_its_volume_brings_back_every_commit(shop):
    old = shop.instance("db1")

    with shop.writing():
        assert "OnlyCopy" in shop.primacy("replace", "db1", "--yes", check=False).stderr
        # As if the old image had given postgres another ID. PostgreSQL does not notice this part.
        script = "cd /srv/postgresql; touch marker; chmod 755 .; chown 4711:4711 . marker; sync"
        shop.lab.execute("db1", "sh", "-ec", script)
        shop.terminate("db1")
        assert "OnlyCopy" in shop.primacy("replace", "db1", "--yes", check=False).stderr

        shop.primacy("replace", "db1", "--keep-volume", "--yes")

    assert data_volume_of(shop.instance("db1")) == data_volume_of(old)
    assert shop.lab.execute("db1", "stat", "-c", "%U", "/srv/postgresql/marker").strip() == "postgres"
