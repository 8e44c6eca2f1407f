"""The data directory: control file, WAL, timelines and tablespaces."""
