---
argument_specs:
  main:
    short_description: Adoption of an existing server
  place:
    short_description: Relocation of the adopted data
