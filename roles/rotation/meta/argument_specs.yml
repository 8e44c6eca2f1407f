---
argument_specs:
  main:
    short_description: Password rotation
    description: Has no variables of its own. It follows rotate_days in postgresql_roles.
    options: {}
