---
argument_specs:
  main:
    short_description: Prewarming
    description: Has no variables of its own. It follows primacy_prewarm.
    options: {}
