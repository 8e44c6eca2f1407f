"""Storage autoscaling: a timer on every node grows its data volume and the file system on it."""
