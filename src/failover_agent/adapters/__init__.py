"""Adapters, the only code that does I/O: AWS, PostgreSQL, nftables, sockets and files."""
