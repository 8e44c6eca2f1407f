"""Backups with pgBackRest: the code behind `failover-backup` and `failoverctl backup`.

`wal_gaps` and `schedule` are pure decisions. The other modules read the repository and run pgBackRest.
"""
