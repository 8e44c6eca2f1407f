"""Starts `primacy.node.ctl.timer` under its name in every release."""

import runpy

runpy.run_module("primacy.node.ctl.timer", run_name="__main__", alter_sys=True)
