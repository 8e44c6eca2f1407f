"""Programs that roles send to hosts. Each is one file and needs only the standard library."""
