---
argument_specs:
  main:
    short_description: Application hosts
    options:
      app_host_postgres_version: {type: int, description: "Major version of the client programs."}
      app_host_secrets_dir: {type: path, description: "The secrets directory on the controller, with the CA and the password."}
      app_host_database: {type: str, description: "The application's database."}
      app_host_user: {type: str, description: "The application's role."}
      app_host_endpoints: {type: list, elements: dict, description: "Endpoints with name, vip and port; each becomes a service."}
      app_host_tcp_retries2:
        type: int
        description: "TCP retransmissions before a connection fails, for the whole host. 15 is Linux's default; 1 aborts stalled uploads."
