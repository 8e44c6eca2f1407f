"""Ansible module: repeat recorded calls without changing anything, and say which answer differently."""

from __future__ import annotations

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import groupby
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..module_utils import declared_objects, file_set, host_program, watchdog

DOCUMENTATION = r"""
module: repeat_calls
short_description: Repeat recorded calls of Primacy's modules without changing anything
description:
  - Internal to the action C(probe). Its task needs no_log.
options:
  calls: {description: "A list of calls, as JSON.", type: str, required: true}
"""

RETURN = r"""
differences: {description: "For each call, how its answer differs.", type: list, returned: success}
time_s: {description: The host's clock., type: float, returned: success}
"""

AT_ONCE = 4
TIMEOUT_S = 60.0
Call = dict[str, Any]


def answer_of(call: Call) -> dict[str, Any]:
    if call["action"] == "host_program":
        return host_program.run(call["args"]["name"], call["args"].get("arguments", {}))

    work: Any = {"file_set": file_set, "declared_objects": declared_objects}[call["action"]]
    validated = ArgumentSpecValidator(work.ARGUMENTS).validate(call["args"])
    answer: dict[str, Any] = work.run(validated.validated_parameters, dry=True)
    return answer


def difference(call: Call) -> str:
    from ..module_utils.primacy_base.hosts import answers

    try:
        return answers.difference(call["answer"], answer_of(call))
    except Exception as error:  # the part's own task will report it
        return f"it fails with {type(error).__name__}"


def differences(calls: list[Call]) -> list[str]:
    """Threads share their environment, so only neighbours with the same one run concurrently."""
    own, found = dict(os.environ), []
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for environment, alike in groupby(calls, lambda call: call["environment"]):
            os.environ.update(environment)
            found += list(pool.map(difference, alike))
            os.environ.clear()
            os.environ.update(own)
    return found


def main() -> None:
    arguments = {"calls": {"type": "str", "required": True}}
    module = AnsibleModule(arguments, supports_check_mode=True, no_log=True)
    late = host_program.failure_of(f"the calls took longer than {TIMEOUT_S:g} s.")
    watchdog.give_up_after(TIMEOUT_S, lambda: module.fail_json(**late))

    found = differences(json.loads(module.params["calls"]))
    module.exit_json(changed=False, differences=found, time_s=time.time())


if __name__ == "__main__":
    main()
