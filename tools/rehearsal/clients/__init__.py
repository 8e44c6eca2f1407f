"""The clients of a fault test, and the checks of what they recorded."""
