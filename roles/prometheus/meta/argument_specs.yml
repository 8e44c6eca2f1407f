---
argument_specs:
  main:
    short_description: Prometheus and Alertmanager
    description: Has no variables of its own. It follows primacy_monitoring and the targets of events.
    options: {}
