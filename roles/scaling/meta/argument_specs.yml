---
argument_specs:
  check_architecture:
    short_description: Instance types
