"""Command-line entry points: the daemon, failoverctl and the WAL archive wrappers."""
