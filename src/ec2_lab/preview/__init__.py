"""The PostgreSQL version that only Debian's experimental suite has, for hosts and for contract tests."""

POSTGRES = 19
