"""Starts `primacy.node.drill` under its name in every release."""

import runpy

runpy.run_module("primacy.node.drill", run_name="__main__", alter_sys=True)
