"""Starts `primacy_base.hosts.filesystem` under its name in every release."""

import runpy

runpy.run_module("primacy_base.hosts.filesystem", run_name="__main__", alter_sys=True)
