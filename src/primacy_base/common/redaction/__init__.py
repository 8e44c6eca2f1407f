"""Removes rows, literals and secrets from the logs and messages that leave a node."""
