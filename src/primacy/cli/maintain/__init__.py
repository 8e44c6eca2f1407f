"""`primacy maintain`: does what is due in the maintenance window, and nothing otherwise."""
