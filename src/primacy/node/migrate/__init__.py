"""Moves databases into this cluster by logical replication, from another server or an older generation.

A service on the primary does the work, outside the agent. Its state is a row in the cluster's `postgres`
database, so the next primary continues it. `primacy migrate` stores requests in that row.
"""
