"""Django with its own applications' migrations. This file is also the project's settings and its tests."""

import io
import os
from contextlib import redirect_stderr, redirect_stdout, suppress

import django
from cases import another_client, case, main
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, transaction
from django.test import TestCase, TransactionTestCase

DATABASE = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
APPS = ["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions"]
settings.configure(DATABASES={"default": DATABASE}, INSTALLED_APPS=APPS, SECRET_KEY="tests")
django.setup()

from django.contrib.auth.models import Group, Permission  # noqa: E402 -- models need the settings


class RolledBack(TestCase):
    def test_a_duplicate_is_refused(self):
        Group.objects.create(name="staff")
        with suppress(IntegrityError), transaction.atomic():
            Group.objects.create(name="staff")
        assert Group.objects.count() == 1


class Flushed(TransactionTestCase):
    def test_a_row_is_found_again(self):
        assert Group.objects.get_or_create(name="staff")[1]
        assert not Group.objects.get_or_create(name="staff")[1]


@case
def migrate():
    call_command("migrate", verbosity=0)
    return Permission.objects.count()


@case
def iterator():
    call_command("migrate", verbosity=0)
    rows = Permission.objects.order_by("codename").iterator(chunk_size=2)
    first = next(rows)
    with another_client():
        return [each.codename for each in (first, *rows)]


def run_tests(processes):
    with redirect_stdout(io.StringIO()) as said, redirect_stderr(io.StringIO()):
        call_command("test", "__main__", f"--parallel={processes}", "--noinput")  # exits if one fails
    return said.getvalue().splitlines()[0]


@case
def test():
    return run_tests(1)


@case
def test_parallel():
    return run_tests(2)


main(timeout_s=180)
