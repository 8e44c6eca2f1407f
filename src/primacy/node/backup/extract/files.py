"""The files that an extraction writes on the temporary instance, and the options that load them."""

ARCHIVE = "archive.dump"
SCRIPT = "undo.sql.gz"
DEPENDENTS = "dependents.sql"
# The script has its own transaction. With --single-transaction, psql would commit an input that breaks off.
SCRIPT_OPTIONS = ("-Xq", "-f", "-")


def create_options(database: str) -> list[str]:
    """Return pg_restore's options for a whole database, up to the name of the one to connect to first.

    After a failed CREATE DATABASE, pg_restore would by default load the rows into the existing one.
    """
    return ["--create", "--exit-on-error", "-d", "template1" if database == "postgres" else "postgres"]


def fork_schema(schema: str) -> str:
    """Return the schema for the rows at the fork. A name has at most 63 bytes."""
    return schema.encode()[:58].decode(errors="ignore") + "_fork"
