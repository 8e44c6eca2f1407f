"""Starts `primacy.node.prewarm` under its name in every release."""

import runpy

runpy.run_module("primacy.node.prewarm", run_name="__main__", alter_sys=True)
