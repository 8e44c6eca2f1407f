---
argument_specs:
  main:
    short_description: Pool watch
    options:
      pool_watch_password_file:
        type: path
        description: Password file of the role primacy_pool_watch, on the controller. With it, PgBouncer's clients wait during a switchover.
