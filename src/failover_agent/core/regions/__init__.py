"""A pair of clusters in two regions: terms, the witness, and what is known of the partner (X1 to X10)."""
