---
argument_specs:
  check:
    short_description: Pairing with a second region
    description: Has no variables of its own. It follows primacy_partner and primacy_witness_region.
    options: {}
