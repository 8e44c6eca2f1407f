---
# Looks up the instances of primacy_cluster in primacy_region (group_vars/all). The inventory never records which node is primary.
plugin: primacy.primacy.cluster
