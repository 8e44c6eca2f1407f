"""Actions that execute decisions: promotion, switchover, rewind, clone, leaving a failed volume."""
