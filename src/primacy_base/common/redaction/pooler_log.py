"""Reduces a line of pgpool-II's or PgBouncer's log to the part that is known to hold no data.

Both log statements, the server's errors and what a client sends at its login. pgpool-II does not mark the
later lines of such a text, so no pattern here lets free text through.
"""

from __future__ import annotations

import re

from .messages import REMOVED
from .server_log import IsName, beginning_of, with_known_names

_ADDRESS = r"(?:[\w.:\[\]-]{1,255}|unix(?:\(\d+\))?:\d+)"
_WORD = r"[^\s/@]{0,63}"
_PGPOOL = re.compile(r"(?:[\d :.-]{19,23}: [\w -]{0,40}pid \d+: )?([A-Z]{3,7}\d?):  (.*)", re.DOTALL)
_OF_PGPOOL = re.compile(
    r"pgpool-II successfully started\. version [\d.]+ \(\w+\)|Setting up socket for [\w.:]+|reload\w* config"
    rf"|new connection received|connecting host={_ADDRESS}(?: port=\d+)?"
    r"|frontend disconnection: session time: [\d:.]+"
    rf"(?: user=(?P<user>{_WORD}) database=(?P<database>{_WORD}) host={_ADDRESS}(?: port=\d+)?)?"
    r'|no pool_hba.conf entry for host "[\w.:]+"|Sorry, too many clients already'
    r"|(?:SCRAM|md5|CERT|client|backend|password|clear text(?: password)?) authentication failed"
    r"|failed to authenticate(?: with backend)?|authentication (?:failed|timeout)"
    r'|failed to (?:connect to PostgreSQL server|create a backend(?: \d+)? connection)(?: on "[\w.:]+")?'
    r"|unable to (?:read|write|flush) (?:data|message kind|message length)"
    r"(?: (?:from|to) (?:frontend|backend|DB node \d+))?|EOF encountered with (?:frontend|backend)"
    r"|(?:child|worker|PCP child) process with pid: \d+ (?:exits with status \d+(?: by signal \d+)?|was term)"
    r"|fork a new \w+ process with pid: \d+|(?:stop|shutdown) request|shutting down(?: by signal \d+)?"
    r"|terminating all child processes|Pgpool-II system is shutdown|kind mismatch among backends"
    r"|pool_send_and_wait: Error or notice message from backend|Parse: Error or notice message from backend"
    r"|DB node id: \d+ backend pid: \d+|(?:read|write) on backend(?: node)?(?: \d+)? failed"
    r"|pool_ssl: \"SSL_\w+\"|connection on node \d+ was terminated|Backend status file"
)
# In the journal, a line has neither the time nor the level.
_PGBOUNCER = re.compile(
    r"(?:[\d :.-]{23} \w+ \[\d+\] [A-Z]+ )?"
    rf"(?:(?P<socket>[CS]-0x[0-9a-f]+): (?P<database>{_WORD})/(?P<user>{_WORD})@(?P<peer>{_ADDRESS}) )?"
    r"(?P<lead>closing because: |pooler error: |server login failed: [A-Z]+ )?(?P<text>.*?)"
    r"(?P<age> \(age=\d+s\))?",
    re.DOTALL,
)
_OF_PGBOUNCER = re.compile(
    rf"login (?:attempt|failed): db=(?P<database>{_WORD})(?: user=(?P<user>{_WORD}))?"
    r"(?: tls=[\w/.=-]{1,80})?(?: replication=\w+)?"
    rf"|new connection to server(?: \(from {_ADDRESS}\))?|SSL (?:required|established: [\w/.=-]{{1,80}})"
    r"|client (?:close request|unexpected eof)|(?:connect|query|idle transaction|server idle) timeout"
    r"|(?:query|query_wait|cancel_wait|client_idle|client_login|idle_transaction|suspend)_timeout"
    r"|server (?:lifetime over|conn crashed\?|connection closed|shutting down|DNS lookup failed)"
    r"|(?:SASL|password|certificate|PAM|\"trust\") authentication failed"
    r"|(?:unix socket )?login (?:rejected|failed)|server login has been failing"
    r"|no such (?:user|database)|not allowed|no more connections allowed(?: \(\w+\))?|connect failed|evicted"
    r"|unsupported startup parameter|bad packet(?: header)?|unclean server|database configuration changed"
    r"|client disconnect (?:while|before) [a-z ]{1,50}|(?:successfully sent|failed to send|bad) cancel \w+"
    r"|TLS (?:handshake|accept|connect) error|(?:PAUSE|RESUME|RELOAD|RECONNECT|KILL) (?:command issued)?"
    rf"|process up: PgBouncer [\d.]+|listening on {_ADDRESS}|kernel file descriptor limit: \d+"
    r"|got SIG[A-Z12]+, [a-z ,-]{1,60}|registered new auto-database|stats: \d+ xacts/s[\d a-zB/,]+"
)


def allowed_part(line: str, is_name: IsName) -> str:
    """Return what may be shown of one line; at least a mark that there was one."""
    if pgpool := _PGPOOL.fullmatch(line):
        return f"{pgpool[1]}:  {_allowed(_OF_PGPOOL, pgpool[2], is_name)}"

    parts = _PGBOUNCER.fullmatch(line)
    assert parts is not None, "every part is optional"

    def is_name_or_alias(name: str) -> bool:
        return name in ("(nodb)", "(nouser)", "pgbouncer") or is_name(name.removesuffix("_reader"))

    head = ""
    if parts["socket"]:
        database, user = (
            parts[key] if is_name_or_alias(parts[key]) else REMOVED for key in ("database", "user")
        )
        head = f"{parts['socket']}: {database}/{user}@{parts['peer']} "
    text = _allowed(_OF_PGBOUNCER, parts["text"], is_name_or_alias)
    return f"{head}{parts['lead'] or ''}{text}{parts['age'] or ''}" if head or text != REMOVED else REMOVED


def _allowed(own: re.Pattern[str], text: str, is_name: IsName) -> str:
    """Return the known beginning of a message. A pooler also passes on those of PostgreSQL."""
    found = own.match(text)
    return with_known_names(found, is_name) if found else beginning_of(text, is_name)
