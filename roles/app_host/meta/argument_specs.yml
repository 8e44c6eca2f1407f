---
argument_specs:
  main:
    short_description: Application hosts
    options:
      app_host_endpoints: {type: list, elements: dict, description: "Endpoints with name, vip and port; each becomes a service."}
      app_host_tcp_retries2:
        type: int
        description: "TCP retransmissions before a connection fails, for the whole host. 15 is Linux's default; 1 aborts stalled uploads."
