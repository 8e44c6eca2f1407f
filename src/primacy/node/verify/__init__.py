"""Compares the standbys' relation files with the primary's, for `failoverctl verify`.

It runs in the command's process. Each node's PostgreSQL reads its own files, and sends only the page headers.
"""
