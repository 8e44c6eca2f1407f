---
# Looks up the instances of primacy_cluster in primacy_region (group_vars/all). The inventory never records which node is primary.
plugin: primacy.primacy.cluster
# Refuses a real account: AWS_ENDPOINT_URL must name the lab's API.
api_networks: [127.0.0.0/8, "::1/128", 203.0.113.0/24]
