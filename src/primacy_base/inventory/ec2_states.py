"""The states in which the inventory has an instance, and uses an Instance Connect Endpoint."""

# A stopped node is still a member; only a terminated one is not.
LISTED_INSTANCES = ("pending", "running", "stopping", "stopped")
USABLE_ENDPOINTS = ("create-complete", "update-in-progress", "update-complete", "update-failed")
