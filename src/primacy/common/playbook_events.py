"""The mark by which `primacy` tells the events of plugins/callback/progress.py from Ansible's output."""

MARK = "\x1eprimacy "
