"""`primacy drill`: starts a drill on the nodes (`failover_agent.drill`), and follows it."""
