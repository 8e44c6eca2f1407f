"""This node's side of the lease: claiming, renewing and releasing it, the gate, and promises."""
