"""Save all of moto's state to a file, and load it into another process.

The file is a pickle of moto's own objects, so only the same version of moto and of the lab can load it.
`ec2_lab.frozen` checks that, and keeps the file where only root can write.
"""

from __future__ import annotations

import copy
import io
import pickle
import sys
import threading
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from moto.core.base_backend import BackendDict


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        """Handle what pickle rejects (KMS keys, the locks of SQS queues) or would save only in part."""
        if isinstance(value, threading.Condition):
            return threading.Condition, ()
        if isinstance(value, defaultdict) and (factory := value.default_factory):
            # Parameter Store's have a lambda as their factory, or a constructor with other arguments.
            state = (dict(dict.items(value)), getattr(value, "__dict__", {}))
            if getattr(factory, "__name__", "") == "<lambda>":
                return defaultdict, (partial(copy.deepcopy, factory()),), state, None, None, _fill
            if type(value).__module__ == "moto.ssm.models":
                return _empty_with_default, (type(value), factory), state, None, None, _fill
        if isinstance(value, dict) and _hides_items(type(value)):
            return _empty, (type(value),), (dict(dict.items(value)), vars(value)), None, None, _fill
        if not isinstance(value, rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey):
            return NotImplemented
        encoded = value.private_bytes(
            serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        return _private_key, (encoded,)


def _hides_items(kind: type[dict[Any, Any]]) -> bool:
    """True if the class overrides `items`, which pickle uses: a bucket's yields only current versions."""
    return kind.__module__.startswith("moto.") and kind.items is not dict.items


def _empty(kind: type[dict[Any, Any]]) -> object:
    return dict.__new__(kind)


def _empty_with_default(kind: type[defaultdict[Any, Any]], factory: Callable[[], object]) -> object:
    mapping = defaultdict.__new__(kind)
    mapping.default_factory = factory
    return mapping


def _fill(mapping: dict[Any, Any], state: tuple[dict[Any, Any], dict[str, Any]]) -> None:
    dict.update(mapping, state[0])
    for name, value in state[1].items():
        vars(mapping)[name] = value


def _private_key(encoded: bytes) -> object:
    return serialization.load_der_private_key(encoded, None, unsafe_skip_rsa_key_validation=True)


def save(file: Path, own: object = None) -> None:
    """Write moto's state together with the caller's `own`. No request may be in progress."""
    services: list[Any] = BackendDict._instances  # type: ignore[misc]  # of the class, whatever it holds
    backends = [backend for service in services for backend in service.iter_backends()]
    written = io.BytesIO()
    _Pickler(written).dump((backends, own))
    file.write_bytes(written.getvalue())


def load(file: Path) -> Any:
    """Replace moto's state with the saved one, and delete the file. Returns what was saved as `own`."""
    BackendDict.reset()
    backends, own = pickle.loads(file.read_bytes())  # noqa: S301  # written by `save`, in a directory of root's
    for account, region, backend in backends:
        _service_of(backend)[account][region] = backend
    file.unlink()
    return own


def _service_of(backend: object) -> Any:
    """Find the service by the backend's class, because two moto services are named dynamodb."""
    beside = vars(sys.modules[type(backend).__module__]).values()
    return next(one for one in beside if isinstance(one, BackendDict) and one.backend is type(backend))
