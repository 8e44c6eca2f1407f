"""Pacemaker integration: resource agent actions, promotion scores and fencing requests."""
