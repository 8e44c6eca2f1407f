---
argument_specs:
  main:
    short_description: Storage autoscaling
    description: Has no variables of its own. It follows primacy_data_volume_max_gib.
    options: {}
