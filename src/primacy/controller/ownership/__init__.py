"""Decides which AWS resources belong to a cluster. Tags decide; a name proves nothing."""
