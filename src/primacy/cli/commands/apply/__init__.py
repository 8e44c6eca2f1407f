"""`primacy apply`: builds or updates a cluster, or both of a pair."""
