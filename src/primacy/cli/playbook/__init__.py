"""Follows a running playbook: its phases, messages and first error, and its log."""
