"""Fault tests: build a cluster in the lab, inject faults, and check what its clients saw."""
