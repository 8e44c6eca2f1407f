"""The installed version of Primacy."""

from __future__ import annotations

from importlib.metadata import PackageNotFoundError, version


def own_version() -> str:
    """Return the package's version, or "unknown" when running from a source tree."""
    try:
        return version("primacy")
    except PackageNotFoundError:
        return "unknown"
