"""Loads the modules that arrive on standard input, and passes the request to the last one's `main`."""

import json
import sys
import types

sent = json.load(sys.stdin)
for name in ("primacy", "primacy.common", "primacy.hosts.update"):
    sys.modules[name] = types.ModuleType(name)
for name, source in zip(sent["modules"], sent["sources"], strict=True):
    package, _, short = name.rpartition(".")
    module = sys.modules[name] = types.ModuleType(name)
    setattr(sys.modules[package], short, module)
    exec(compile(source, name, "exec"), vars(module))  # noqa: S102  # our own source
module.main(sent["request"])
