"""A simulated EC2 region on one Linux machine."""
