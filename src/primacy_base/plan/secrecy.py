"""Keeps secrets out of a plan. Pure, and imported by plugins/callback/plan.py.

The inventory's values are known by their origin (inventory/indirect.py). What a host has now may once
have come from anywhere, so it is judged by its name and its shape.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable
from dataclasses import replace

from .differences import ABSENT, Difference
from .masking import MASK

HIDDEN = "(hidden)"
SECRET_NAME = re.compile(
    r"passw|passphrase|secret|token|credential|conninfo|command|options|environment|(key|salt|url|dsn)s?$",
    re.IGNORECASE,
)
SECRET_VALUE = re.compile(r"passw\w*\s*=|://\S*@|[a-z0-9+]{24}", re.IGNORECASE)
UNMISTAKABLE_CHARS = 8  # a shorter value, such as 3, is hidden only where it is a whole word


class Censor:
    """Hides `secrets`. `typed_settings` are the settings of extensions that cannot hold a string."""

    def __init__(self, secrets: Iterable[str], typed_settings: Collection[str] = ()) -> None:
        spellings = {one for secret in secrets for one in _spellings(secret) if one}
        patterns = map(_pattern, sorted(spellings, key=len, reverse=True))
        self._secrets = re.compile("|".join(patterns) or "(?!)")
        self._typed_settings = typed_settings

    def text(self, text: str) -> str:
        return self._secrets.sub(HIDDEN, text)

    def difference(self, one: Difference) -> Difference:
        """If one value is a secret, the other was one too."""
        values = [value for value in (one.old, one.new) if value is not None]
        is_known = any(self._secrets.search(value) for value in values)
        is_suspected = one.is_from_file and self._may_be_secret(one, values)
        shown = replace(one, object=self.text(one.object), attribute=self.text(one.attribute))
        if is_known or is_suspected:
            return replace(shown, old=_hidden(one.old), new=_hidden(one.new))
        return shown

    def _may_be_secret(self, one: Difference, values: list[str]) -> bool:
        if MASK in one.object + one.attribute:
            return True

        # Applications keep their keys in settings of their own, such as app.stripe.
        is_postgresqls = re.search(r"/postgresql(\.auto)?\.conf$|^(role|database) ", one.object) is not None
        is_custom = is_postgresqls and "." in one.attribute and one.attribute not in self._typed_settings
        return is_custom or bool(SECRET_NAME.search(one.attribute)) or any(map(SECRET_VALUE.search, values))


def _spellings(secret: str) -> set[str]:
    """Return a secret as SQL, Python and JSON quote it, and its longer lines: output is read line by line."""
    quoted = {secret, secret.replace("'", "''"), repr(secret)[1:-1]}
    in_json = {json.dumps(one, ensure_ascii=is_ascii)[1:-1] for one in quoted for is_ascii in (True, False)}
    lines = {line for line in map(str.strip, secret.splitlines()) if len(line) >= UNMISTAKABLE_CHARS}
    return quoted | in_json | lines


def _pattern(secret: str) -> str:
    escaped = re.escape(secret)
    return escaped if len(secret) >= UNMISTAKABLE_CHARS else rf"(?<!\w){escaped}(?!\w)"


def _hidden(value: str | None) -> str | None:
    return value if value in (None, ABSENT) else HIDDEN
