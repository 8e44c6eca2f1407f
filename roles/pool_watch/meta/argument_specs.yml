---
argument_specs:
  main:
    short_description: Pool watch
    options:
      pool_watch_pooler: {type: str, description: "The pooler on this host, which is also the name of its user."}
      pool_watch_clients_port: {type: int, description: "The pooler's port for client connections."}
      pool_watch_writer: {type: str, description: "The pooler's writer address."}
      pool_watch_readers: {type: list, elements: str, description: "The pooler's read-only addresses."}
      pool_watch_password_file:
        type: path
        description: Password file of the role primacy_pool_watch, on the controller. With it, PgBouncer's clients wait during a switchover.
      pool_watch_port: {type: int, description: "PostgreSQL's port at these addresses."}
