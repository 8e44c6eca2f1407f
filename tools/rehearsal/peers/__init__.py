"""Other failover managers, run on the same lab hosts for comparison."""
