"""Starts `primacy.node.upgrade.go_back` under its name in every release."""

import runpy

runpy.run_module("primacy.node.upgrade.go_back", run_name="__main__", alter_sys=True)
