"""The failover agent, which keeps exactly one PostgreSQL server of a cluster writable."""
