---
# The request to src/primacy/ownership/network.py.
ownership_network: {}
