---
argument_specs:
  main:
    short_description: PgBouncer
    options:
      pgbouncer_writer: {type: str, description: "Address of the primary."}
      pgbouncer_reader: {type: str, description: "Address of a standby. Empty: none."}
      pgbouncer_poolers: {type: int, description: "Number of PgBouncer hosts for these addresses."}
      pgbouncer_databases:
        type: list
        elements: str
        description: >-
          Databases to pool. Those whose names contain only letters, digits, `_`, `.` and `-` are also available on a standby as
          `NAME_reader`.
      pgbouncer_pool_mode:
        type: str
        choices: [session, transaction]
        description:
          - >-
            How long a client keeps its server connection. `transaction` serves many clients with few connections, but session features
            such as `SET` and `LISTEN` do not work.
          - &reload Restarts nothing.
      pgbouncer_max_clients: {type: int, description: ["Maximum clients per host. Clients wait for a free server connection.", *reload]}
      pgbouncer_settings:
        type: dict
        description: ["Additional PgBouncer settings, by name. Settings that the role depends on are rejected.", *reload]
