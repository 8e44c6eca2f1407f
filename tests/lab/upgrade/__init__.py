"""Major upgrades of PostgreSQL."""
