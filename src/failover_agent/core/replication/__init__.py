"""Replication decisions: the sync set, slots, timelines and how a node rejoins."""
