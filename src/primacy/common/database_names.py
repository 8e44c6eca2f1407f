"""SQL expressions for a row of pg_database whose name may not be UTF-8.

PostgreSQL stores a database's name in its creator's encoding. Our sessions use UTF-8, so they can neither
decode such a name nor connect to that database.
"""

_BYTES = "replace(datname, chr(92), repeat(chr(92), 2))::bytea"
_ASCII = "[0-7]."
_MULTIBYTE = "([cd]|e.[89ab]|f.[89ab].[89ab]).[89ab]."
# With any other encoding, the server converts a name before it sends it.
IS_READABLE = f"""encode({_BYTES}, 'hex') ~ CASE WHEN getdatabaseencoding() IN ('UTF8', 'SQL_ASCII')
    THEN '^({_ASCII}|{_MULTIBYTE})*$' ELSE '^({_ASCII})*$' END"""
# The name, or else its bytes with octal escapes.
PRINTABLE = f"CASE WHEN {IS_READABLE} THEN datname::text ELSE encode({_BYTES}, 'escape') END"
# Those that our sessions can connect to. A limit of -2 marks an interrupted DROP DATABASE.
CONNECTABLE = (
    f"SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND {IS_READABLE} ORDER BY 1"  # noqa: S608
)
