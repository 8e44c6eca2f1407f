"""Keeps the pages that the primary has in shared buffers in each standby's page cache."""
