"""Runs a program of `primacy_base.hosts` on a host, as the Ansible module of this name does.

Its source travels with the call, so the host needs no release of ours, and no room on its disks.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.console.errors import Failure, Interrupted, Unreachable
from primacy_base.common import module_sources
from primacy_base.common.wait import call_with_retry

Json = dict[str, Any]

CALL_S = 3000.0  # an SSH tunnel lasts an hour
MOST_CALLS = 100  # the program ends when it stalls, unless the host itself hangs
RECONNECT_S = 300.0
AGAIN_S = 2.0
# It ends with its connection, so that it begins nothing more once the operator has given up.
LOADER = """
import importlib, importlib.util, json, os, select, sys, threading
request = json.load(sys.stdin)
sources = request["sources"]

class Sent:
    def find_spec(self, name, *_):
        is_package = any(other.startswith(name + ".") for other in sources)
        return importlib.util.spec_from_loader(name, self, is_package=is_package) if name in sources else None
    def create_module(self, spec):
        return None
    def exec_module(self, module):
        exec(compile(sources[module.__name__], module.__name__, "exec"), vars(module))

def end_with_connection():
    output = select.poll()
    output.register(1, 0)
    output.poll()
    os._exit(1)

threading.Thread(target=end_with_connection, daemon=True).start()
sys.meta_path.insert(0, Sent())
from primacy_base.common.errors import Failure
try:
    function = getattr(importlib.import_module(request["module"]), request["function"])
    print(json.dumps(function(**request["arguments"])))
except Failure as failure:
    print(json.dumps(failure.fields()))
"""


def run(
    cluster: Cluster, host: Host | str, function: Callable[..., Json], /, timeout_s: float, **arguments: Any
) -> Json:
    """Call `function` on the host. Raises its Failure, or Unreachable."""
    module = function.__module__
    request = {
        "sources": _sources(module),
        "module": module,
        "function": function.__name__,
        "arguments": arguments,
    }
    done = cluster.run(host, ["python3", "-ISc", LOADER], timeout_s, json.dumps(request))
    try:
        answer = dict(json.loads(done.stdout))
    except ValueError:
        message = f"{function.__name__} on {done.host}: {done.error_line}"
        raise Failure("HostProgramFailed", message, "Fix that on the host, and repeat the command.") from None

    if "error" in answer:
        hint = answer["remedy"]
        raise Failure(answer["error"], f"{done.host}: {answer['message']}", hint[:1].upper() + hint[1:])
    return answer


def run_to_end(
    cluster: Cluster, host: Host | str, function: Callable[..., Json], /, **arguments: Any
) -> Json:
    """Call a function that may take hours and can be repeated, again whenever the connection is lost."""
    call = partial(run, cluster, host, function, CALL_S, **arguments)
    reconnect_s = 0.0  # at first, a host that does not answer is the caller's business
    for _ in range(MOST_CALLS - 1):
        try:
            return call_with_retry(call, _has_not_begun, reconnect_s, AGAIN_S)
        except Interrupted:
            reconnect_s = RECONNECT_S
    return call()


def _has_not_begun(error: Exception) -> bool:
    return isinstance(error, Unreachable) and not isinstance(error, Interrupted)


@cache
def _sources(module: str) -> dict[str, str]:
    return {name: source.text for name, source in module_sources.with_imports(module).items()}
