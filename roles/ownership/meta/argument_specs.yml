---
argument_specs:
  main:
    short_description: Ownership of AWS resources
    description: Has no variables of its own. It follows primacy_cluster, primacy_region and primacy_tags.
    options: {}
