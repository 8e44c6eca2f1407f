"""The agent's runtime: observe, decide, execute, and renew the lease."""
