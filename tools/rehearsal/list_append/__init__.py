"""Fault tests with real drivers and logical replication, whose history a list-append checker judges."""
