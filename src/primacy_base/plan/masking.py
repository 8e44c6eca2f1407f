"""Makes a task's result readable after Ansible has masked it. Pure, and imported by plugins/callback/plan.py.

Since ansible-core 2.22, a callback's results lack every string and number of a vault file, however short, and
also in their keys. What a plan is read from is put back here. Everything else stays masked.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

ANSIBLES_MASK = "$REDACTED$"
MASK = "_hidden_"  # a lowercase word, so that the files' formats can still be parsed
KEYS = """
    changed failed msg stdout results item censored _ansible_item_label _ansible_no_log result changed_paths
    diff before after after_header path name enabled state status UnitFileState ActiveState ext db version
    prev_version query_result drift object attribute value remedy is_setting
"""
PHRASES = ("/postgresql.conf", "/sizing.conf", "HINT: ", " -> ")


class Masking:
    """`mask` is Ansible's, with the secrets that it knows by now."""

    def __init__(self, mask: Callable[[str], str]) -> None:
        self._mask = mask
        self._keys = {mask(key): key for key in KEYS.split() if mask(key) != key}
        self._phrases = {self.spelling(one): one for one in PHRASES if self.spelling(one) not in (one, MASK)}

    def spelling(self, text: str) -> str:
        """Return a text as it appears in a readable result."""
        return self._mask(text).replace(ANSIBLES_MASK, MASK)

    def readable(self, value: Any) -> Any:
        if isinstance(value, Mapping):
            return {
                self._keys.get(key) or self.readable(key): self.readable(one) for key, one in value.items()
            }
        if isinstance(value, list | tuple):
            return [self.readable(one) for one in value]
        if not isinstance(value, str) or ANSIBLES_MASK not in value:
            return value

        text = value.replace(ANSIBLES_MASK, MASK)
        for masked, phrase in self._phrases.items():
            text = text.replace(masked, phrase)
        return text
