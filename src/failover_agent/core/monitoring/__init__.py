"""Node health: probe results, alarms and diagnostics."""
