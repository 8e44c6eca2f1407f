"""`./run test`: select the tests for each command, run them, and record their durations."""
