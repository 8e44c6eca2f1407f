"""Generates docs/reference from the code: `python -m manual`. Change a fact in the code, not on the page."""
