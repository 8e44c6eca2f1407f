"""Recognizes an AWS profile for which botocore would ask for an MFA code in every process."""

from __future__ import annotations

import os
import shlex

import botocore.session

from primacy_base.common.errors import Failure


def refuse_prompt() -> None:
    """Raise Failure if the credentials need a code, and standard input is no terminal.

    That is so in a playbook's programs. Each would need a code of its own, because STS accepts one only once.
    """
    if os.isatty(0):
        return
    session = botocore.session.get_session()
    selected = session.get_config_variable("profile") or "default"
    asking = _asking_profile(session.full_config.get("profiles", {}), selected)
    if not asking:
        return

    # This asks for nothing yet. Keys in the environment take precedence over the profile.
    credentials = session.get_credentials()
    if credentials is None or credentials.method != "assume-role":
        return
    name = shlex.quote(selected)
    raise Failure(
        "ProfileNeedsMfa",
        f"the AWS profile '{asking}' has mfa_serial, and Primacy's programs cannot ask for the code.",
        "add a profile to ~/.aws/config with `credential_process = aws configure export-credentials"
        f" --profile {name}`, and select it with AWS_PROFILE. Then enter the code once:"
        f" aws sts get-caller-identity --profile {name}",
    )


def _asking_profile(profiles: dict[str, dict[str, str]], name: str) -> str:
    """Return the first profile in the chain of `source_profile` that assumes a role with MFA, if any."""
    seen = set()
    while name not in seen and "role_arn" in profiles.get(name, {}):
        if "mfa_serial" in profiles[name]:
            return name
        seen.add(name)
        name = profiles[name].get("source_profile", "")
    return ""
