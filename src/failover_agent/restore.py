"""Starts `primacy.node.backup.restore` under its name in every release."""

import runpy

runpy.run_module("primacy.node.backup.restore", run_name="__main__", alter_sys=True)
