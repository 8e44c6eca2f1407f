"""A year of one cluster with every feature on: `./run test year`."""
