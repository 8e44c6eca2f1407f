"""`failoverctl`, the operator's command on a node, and the timer of scheduled switchovers."""
