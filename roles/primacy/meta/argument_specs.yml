---
# The role `settings` describes the settings whose defaults are here.
argument_specs:
  variables:
    short_description: Variables that are derived from the inventory
