"""The decision logic: pure values and functions, with no clock, I/O or logging."""
