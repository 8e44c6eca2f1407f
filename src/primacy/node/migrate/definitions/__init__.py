"""Compares the definitions in two databases by reading their system catalogs, without pg_dump."""
