"""The checks before a major upgrade and the work after it. Both run outside the agent's process."""
