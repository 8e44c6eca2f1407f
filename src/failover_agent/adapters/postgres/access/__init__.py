"""Connections to PostgreSQL, and the roles that they use."""
