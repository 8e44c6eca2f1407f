"""The programs of a database node other than the agent, one in each directory."""
