"""Find the token issuer of each account that postgresql_iam_logins names. Changes nothing.

Usage: iam_issuers REGION < {"principals": {ROLE: [ARN…]}, "issuers": {ACCOUNT: URL}}
Prints {URL: ACCOUNT}. AWS is asked only for the controller's own account, and only if it is not given.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping, Sequence
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError

ENABLE = "the account's owner enables it with `aws iam enable-outbound-web-identity-federation`."


def own_issuer(iam: Any) -> str:
    """Return the URL of the account's issuer; empty if outbound identity federation is disabled."""
    try:
        found = iam.get_outbound_web_identity_federation_info()
    except iam.exceptions.FeatureDisabledException:
        return ""
    return str(found["IssuerIdentifier"]) if found["JwtVendingEnabled"] else ""


def issuers(
    session: Any, principals: Mapping[str, Sequence[str]], given: Mapping[str, str]
) -> dict[str, str]:
    found = {}
    for account, arn in {arn.split(":")[4]: arn for arns in principals.values() for arn in arns}.items():
        if account not in given and account != session.client("sts").get_caller_identity()["Account"]:
            raise SystemExit(
                f"IssuerUnknown: postgresql_iam_logins names {arn}, of another account. HINT: add that"
                f' account\'s issuer as postgresql_iam_issuers: {{"{account}": URL}}.'
            )
        url = given.get(account) or own_issuer(session.client("iam"))
        if not url:
            raise SystemExit(
                f"FederationDisabled: postgresql_iam_logins names {arn}, but outbound identity federation is"
                f" disabled in the account {account}. HINT: {ENABLE}"
            )
        found[url] = account
    return found


def main() -> None:
    asked = json.load(sys.stdin)
    try:
        found = issuers(boto3.Session(region_name=sys.argv[1]), asked["principals"], asked["issuers"])
    except (BotoCoreError, ClientError) as error:
        raise SystemExit(
            f"IssuerUnknown: cannot look up the issuer for postgresql_iam_logins: {error}. HINT: allow"
            " iam:GetOutboundWebIdentityFederationInfo, or set postgresql_iam_issuers."
        ) from None
    json.dump(found, sys.stdout, sort_keys=True)


if __name__ == "__main__":
    main()
