"""Adapters for Pacemaker's command-line tools."""
