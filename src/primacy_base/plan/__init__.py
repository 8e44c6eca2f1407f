"""Reads what a task would change from its result, and keeps secrets out of that. Pure."""
