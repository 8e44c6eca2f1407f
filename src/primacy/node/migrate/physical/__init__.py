"""Moves a whole cluster in by physical replication, as a standby cluster of its source (X10)."""
