"""Starts `primacy.node.iam_login` under its name in every release."""

import runpy

runpy.run_module("primacy.node.iam_login", run_name="__main__", alter_sys=True)
