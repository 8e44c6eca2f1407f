"""SQL expressions for names in the shared catalogs, which may not be UTF-8.

PostgreSQL stores such a name in its creator's encoding. Our sessions use UTF-8, so they can neither decode it
nor connect to a database that has it.
"""

# The characters of UTF-8, in hexadecimal digits (RFC 3629, section 4).
_ASCII = "[0-7]."
_TAIL = "[89ab]."
_TWO_BYTES = f"(c[2-9a-f]|d.){_TAIL}"
_THREE_BYTES = f"(e0[ab].|e[1-9abcef]{_TAIL}|ed[89].){_TAIL}"
_FOUR_BYTES = f"(f0[9ab].|f[1-3]{_TAIL}|f48.){_TAIL}{_TAIL}"


def is_readable(column: str) -> str:
    """Return the condition that a name reaches us as it is stored. Other server encodings convert it."""
    return f"""encode({_bytes(column)}, 'hex') ~ CASE WHEN getdatabaseencoding() IN ('UTF8', 'SQL_ASCII')
        THEN '^({_ASCII}|{_TWO_BYTES}|{_THREE_BYTES}|{_FOUR_BYTES})*$' ELSE '^({_ASCII})*$' END"""


def printable(column: str) -> str:
    """Return an expression for the name if it is readable, and else for its bytes with octal escapes."""
    return f"CASE WHEN {is_readable(column)} THEN {column}::text ELSE encode({_bytes(column)}, 'escape') END"


def _bytes(column: str) -> str:
    return f"replace({column}, chr(92), repeat(chr(92), 2))::bytea"


IS_READABLE = is_readable("datname")
PRINTABLE = printable("datname")
# The databases that our sessions can connect to. A limit of -2 marks an interrupted DROP DATABASE.
CONNECTABLE = (
    f"SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND {IS_READABLE} ORDER BY 1"  # noqa: S608
)
