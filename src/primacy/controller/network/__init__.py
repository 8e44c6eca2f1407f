"""The parts of a cluster's network that it may share with neighbours, and the network's removal."""
