"""Starts `primacy.node.rotation` under its name in every release."""

import runpy

runpy.run_module("primacy.node.rotation", run_name="__main__", alter_sys=True)
