"""Repairs the routes of a zone whose NAT instance is dead."""
