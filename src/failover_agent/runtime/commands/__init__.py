"""Operator commands sent by `failoverctl`: one module per command, each exporting `COMMAND`."""
