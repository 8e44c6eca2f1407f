"""Point-in-time recovery: one planner and one executor for every kind of restore.

    target ──▶ planner ──▶ plan ──▶ executor ──▶ verified data, paused before promotion
                  ▲                    ▲
    backup.catalog, wal_records        the agent (in place), `new_cluster` (restore.yml, restore tests)

The planner resolves every target to one WAL record before anything is changed. The executor recovers up to
exactly that record, and verifies that it did.
"""
