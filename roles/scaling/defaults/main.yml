---
scaling_region: "{{ provision_region | default(primacy_region) }}"
scaling_instance_types: "{{ provision_instance_types | default(primacy_instance_types) }}"
