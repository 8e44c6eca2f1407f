"""Starts `primacy.node.upgrade` under its name in every release."""

import runpy

runpy.run_module("primacy.node.upgrade", run_name="__main__", alter_sys=True)
