"""Plans the replacement of one host's instance, and carries it out."""
