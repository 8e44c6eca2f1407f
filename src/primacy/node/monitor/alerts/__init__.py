"""Alerts, the facts that they are evaluated on, and the node's `/metrics`."""
