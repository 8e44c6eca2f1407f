"""Programs that roles run on the controller, mostly against AWS."""
