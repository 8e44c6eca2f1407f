"""Failover decisions: election, seals, fencing, promotion and pauses."""
