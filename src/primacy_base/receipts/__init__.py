"""Proves that a part of site.yml would change nothing (docs/development/receipts.md)."""
