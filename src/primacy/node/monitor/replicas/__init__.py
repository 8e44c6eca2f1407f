"""Replica autoscaling: the primary's monitor starts and stops the read replicas as the load changes."""
