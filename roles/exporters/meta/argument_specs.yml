---
argument_specs:
  main:
    short_description: Prometheus exporters
    description: Has no variables of its own. It follows primacy_monitoring and primacy_prometheus_cidrs.
    options: {}
