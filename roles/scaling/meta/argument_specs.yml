---
argument_specs:
  check_architecture:
    short_description: Instance types
    options:
      scaling_region: {type: str, description: "The cluster's region."}
      scaling_instance_types: {type: dict, description: "The instance type for each role of a host."}
