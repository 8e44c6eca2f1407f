"""WAL archiving decisions and the state of an in-place restore."""
