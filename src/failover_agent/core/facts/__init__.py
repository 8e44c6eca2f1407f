"""Predicates over a snapshot, used as the conditions of rules."""
