"""UDP heartbeats, which are too frequent for HTTP."""
