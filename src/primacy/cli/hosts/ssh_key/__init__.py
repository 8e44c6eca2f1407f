"""`primacy rotate ssh-key`: replaces the cluster's SSH key on every host, even if it is lost."""
