---
argument_specs:
  main:
    short_description: NAT instances
    options:
      nat_instance_inside_cidrs: {type: list, elements: str, description: "Internal networks. Traffic between them is not masqueraded."}
      nat_instance_sysctls: {type: dict, description: "Kernel parameters, by name."}
