"""The PostgreSQL server: start, stop, promotion, observation and settings."""
