"""`primacy`: the operator's command on the controller."""
