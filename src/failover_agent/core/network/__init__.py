"""Routing decisions: endpoints, NAT routes and connection resets."""
