"""Connections to PostgreSQL, and the roles that make them."""
