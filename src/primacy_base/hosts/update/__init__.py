"""Finds and installs a host's updates, and restarts what they replace."""
