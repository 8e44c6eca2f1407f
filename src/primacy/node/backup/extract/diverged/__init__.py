"""The WAL that a rewind has kept in diverged/: counts its commits, and restores the state at its end."""
