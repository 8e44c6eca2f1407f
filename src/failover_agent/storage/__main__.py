"""Starts `primacy.node.storage` under its name in every release."""

import runpy

runpy.run_module("primacy.node.storage", run_name="__main__", alter_sys=True)
