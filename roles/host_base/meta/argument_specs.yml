---
argument_specs:
  main:
    short_description: Operating system settings
    options:
      host_base_packages: {type: list, elements: str, description: "Packages to install on every host."}
      host_base_time_servers: {type: list, elements: str, description: "NTP servers in addition to the distribution's. Empty: no chrony."}
      host_base_journal_max: {type: str, description: "Maximum disk space for the systemd journal."}
      host_base_sysctls: {type: dict, description: "Kernel parameters, by name."}
      host_base_masked_units: {type: list, elements: str, description: "systemd units to mask."}
