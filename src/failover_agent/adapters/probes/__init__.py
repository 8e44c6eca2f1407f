"""Liveness probes for disks and sessions, isolated from the agent because they may hang."""
