"""Find the token issuer of each account that postgresql_iam_logins names. Changes nothing.

The request has `principals` ({ROLE: [ARN…]}) and `given` ({ACCOUNT: URL}), and the result is {URL: ACCOUNT}.
AWS is asked only for the controller's own account, and only if it is not given.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from primacy.controller import aws, program
from primacy.controller.aws import Client
from primacy_base.common.errors import Failure

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient

ENABLE = "the account's owner enables it with `aws iam enable-outbound-web-identity-federation`."


def own_issuer(iam: IAMClient) -> str:
    """Return the URL of the account's issuer; empty if outbound identity federation is disabled."""
    try:
        found = iam.get_outbound_web_identity_federation_info()
    except iam.exceptions.FeatureDisabledException:
        return ""
    return str(found["IssuerIdentifier"]) if found["JwtVendingEnabled"] else ""


def issuers(
    client: Client, principals: Mapping[str, Sequence[str]], given: Mapping[str, str]
) -> dict[str, str]:
    found = {}
    for account, arn in {arn.split(":")[4]: arn for arns in principals.values() for arn in arns}.items():
        if account not in given and account != client("sts").get_caller_identity()["Account"]:
            raise Failure(
                "IssuerUnknown",
                f"postgresql_iam_logins names {arn}, of another account.",
                f'add that account\'s issuer as postgresql_iam_issuers: {{"{account}": URL}}.',
            )
        url = given.get(account) or own_issuer(client("iam"))
        if not url:
            raise Failure(
                "FederationDisabled",
                f"postgresql_iam_logins names {arn}, but outbound identity federation is disabled in the"
                f" account {account}.",
                ENABLE,
            )
        found[url] = account
    return found


def main(region: str, principals: Mapping[str, Sequence[str]], given: Mapping[str, str]) -> dict[str, str]:
    hint = "allow iam:GetOutboundWebIdentityFederationInfo, or set postgresql_iam_issuers."
    with aws.failing_as("IssuerUnknown", hint, "cannot look up the issuer for postgresql_iam_logins"):
        return dict(sorted(issuers(aws.clients(aws.session(region)), principals, given).items()))


if __name__ == "__main__":
    program.run(main)
