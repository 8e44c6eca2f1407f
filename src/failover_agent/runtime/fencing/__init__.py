"""Fencing: stop or isolate the old primary's instance through EC2, and undo that later."""
