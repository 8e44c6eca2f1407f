---
# The request to src/primacy/ownership/services.py.
ownership_services: {}
