"""Rehearsals: build a cluster in the lab, break it on purpose, and check what its clients saw."""
