"""Replication slots, synchronous standbys and seals."""
