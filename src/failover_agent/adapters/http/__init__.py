"""The agent's HTTP interfaces: the peer API, metrics, and the control socket of `failoverctl`."""

import importlib.util
import sys


def _load_when_used(name: str) -> None:
    """Register module `name` for lazy loading, on the first access to one of its attributes."""
    spec = importlib.util.find_spec(name)
    if name in sys.modules or spec is None or spec.loader is None:
        return
    loader = spec.loader = importlib.util.LazyLoader(spec.loader)
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    loader.exec_module(module)


# cheroot imports it for nothing that we use, which costs a tenth of the agent's startup time.
_load_when_used("more_itertools")
