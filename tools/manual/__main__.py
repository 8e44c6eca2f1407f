"""`python -m manual`: write every page of docs/reference."""

from __future__ import annotations

from manual.pages import pages

for path, text in pages().items():
    path.write_text(text)
