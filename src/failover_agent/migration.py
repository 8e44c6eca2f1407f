"""Starts `primacy.node.migrate` under its name in every release."""

import runpy

runpy.run_module("primacy.node.migrate", run_name="__main__", alter_sys=True)
