"""Starts `primacy.node.drill.timer` under its name in every release."""

import runpy

runpy.run_module("primacy.node.drill.timer", run_name="__main__", alter_sys=True)
