"""Alerts, and the facts that they are evaluated on."""
