"""Synchronous replication: maintain the sync set, and seal standbys against the old primary."""
