"""Egress failover: repair the routes of a zone whose NAT instance has failed."""
