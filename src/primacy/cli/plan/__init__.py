"""Finds what site.yml would create or change, and what the cluster costs."""
