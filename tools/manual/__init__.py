"""`python -m manual`: writes the reference, the code map, alert rules, dashboards and the nodes' policy."""
