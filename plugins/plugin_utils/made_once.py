"""Keeps what the fork of each task would compile or parse anew: templates, collections' code, AWS's models.

Each is kept under all that it was made from, in a private folder that ends with the run.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import marshal
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ansible.release import __version__

KNOWN = "2.19."  # the ansible-core whose insides are used here; any other goes its usual way

Once = Callable[[object, Callable[[], object]], Any]


def keep_in(folder: Path) -> None:
    """Changes no result of any task."""
    if __version__.startswith(KNOWN):
        once = _once(folder)
        _keep_templates(once)
        _keep_collections(once)
        with contextlib.suppress(ImportError):  # a controller without boto3 is told so elsewhere
            _keep_models(once)


def _once(folder: Path) -> Once:
    def once(made_from: object, make: Callable[[], Any]) -> Any:
        file = folder / f"made-{hashlib.sha256(ascii(made_from).encode()).hexdigest()}"
        with contextlib.suppress(OSError):
            return marshal.loads(file.read_bytes())  # noqa: S302  # written below
        made, half = make(), file.with_suffix(f".{os.getpid()}")
        with contextlib.suppress(OSError, ValueError):  # then the next one makes it, too
            half.write_bytes(marshal.dumps(made))
            half.replace(file)
        return made

    return once


def _keep_templates(once: Once) -> None:
    """Their code, not their values."""
    from ansible._internal._templating import _jinja_bits as bits

    anew = bits.AnsibleEnvironment.compile

    def kept(environment: Any, *words: Any, **more: Any) -> Any:
        context = bits._TemplateCompileContext.current(optional=True)
        syntax = [getattr(environment, name) for name in bits._TEMPLATE_OVERRIDE_FIELD_NAMES]
        made_from = (words, more, syntax, context and context.escape_backslashes)
        return once(made_from, lambda: anew(environment, *words, **more))

    bits.AnsibleEnvironment.compile = kept


def _keep_collections(once: Once) -> None:
    """Ansible's loader of collections writes no .pyc files."""
    from ansible.utils.collection_loader._collection_finder import _AnsibleCollectionPkgLoaderBase as Loader

    anew = Loader.get_code

    def kept(loader: Any, name: str) -> Any:
        return once((loader.get_filename(name), loader.get_source(name)), lambda: anew(loader, name))

    Loader.get_code = kept


def _keep_models(once: Once) -> None:
    """That of EC2 alone is megabytes of JSON."""
    from botocore.loaders import JSONFileLoader, Loader

    anew, list_anew = JSONFileLoader.load_file, Loader.list_available_services

    def kept(loader: Any, path: str) -> Any:
        if not loader.exists(path):
            return None
        return once(path, lambda: json.loads(json.dumps(anew(loader, path))))  # marshal takes no OrderedDict

    def listed(loader: Any, type_name: str) -> Any:
        return once((loader.search_paths, type_name), lambda: list_anew(loader, type_name))

    JSONFileLoader.load_file, Loader.list_available_services = kept, listed
