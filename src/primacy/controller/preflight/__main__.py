"""Check that this controller and its AWS account can build the requested cluster. Changes nothing.

Returns "problems", which must be fixed first, and "unknown", the checks that AWS did not answer. A missing
answer never counts as a failure.
"""

from __future__ import annotations

import importlib.util
import sys
from typing import Any

from primacy.controller import program

# The packages that playbooks, inventory and modules import on the controller.
PACKAGES = ("boto3", "botocore", "cryptography")
# Only verify_account.yml needs PyJWT, so a controller without it can still run site.yml.
TO_VERIFY_ACCOUNT = (*PACKAGES, "jwt")


def missing_packages(modules: tuple[str, ...] = PACKAGES) -> list[dict[str, str]]:
    packages = {module: "pyjwt" if module == "jwt" else module for module in modules}
    missing = [package for module, package in packages.items() if importlib.util.find_spec(module) is None]
    if not missing:
        return []
    return [
        {
            "error": "PackageMissing",
            "object": f"Python packages of {sys.executable}, which runs ansible-playbook",
            "value": f"without {', '.join(missing)}",
            "expected": ", ".join(packages.values()),
            "remedy": f"{sys.executable} -m pip install {' '.join(missing)}; in a checkout run ./run"
            " setup and then .venv/bin/ansible-playbook.",
        }
    ]


def main(**request: Any) -> dict[str, object]:
    if problems := missing_packages():
        return {"problems": problems, "unknown": []}
    from primacy.controller.preflight.checks import run_checks

    return run_checks(request)


if __name__ == "__main__":
    program.run(main)
