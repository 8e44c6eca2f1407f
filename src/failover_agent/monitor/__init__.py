"""The monitor: a process on every node that records load, history and alerts. The agent never waits for it."""
