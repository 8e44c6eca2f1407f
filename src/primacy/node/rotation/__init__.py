"""Rotates application passwords between two login roles. A timer runs it, outside the agent's process."""
