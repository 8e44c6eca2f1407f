"""Sends metrics, and PostgreSQL's and the agent's logs, to CloudWatch."""
