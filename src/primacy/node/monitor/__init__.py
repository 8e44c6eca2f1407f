"""The monitor: a process on each node that records load, history and alerts. The agent never waits for it."""
