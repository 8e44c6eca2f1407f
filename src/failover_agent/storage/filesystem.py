"""Starts `primacy.hosts.filesystem` under its name in every release."""

import runpy

runpy.run_module("primacy.hosts.filesystem", run_name="__main__", alter_sys=True)
