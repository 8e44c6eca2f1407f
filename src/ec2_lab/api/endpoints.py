"""Check that a call was sent to the endpoint of its service and region.

Simulated:
- [documented] DynamoDB, S3, CloudWatch, CloudWatch Logs, SNS and Route 53 are served only at their own
  endpoints, all other services at one more <AWS general reference: service endpoints>
- [documented (text), assumed (status)] a call sent to the wrong endpoint: AuthFailure,
  InvalidSignatureException or SignatureDoesNotMatch <SigV4: troubleshooting>
- [documented] an unsigned call: MissingAuthenticationToken; signatures themselves are not verified
  <AWS general reference: common errors>
- [documented (code), assumed (one address for all other regions)] a host's call to DynamoDB at the endpoint
  of another region than it signed for: InvalidSignatureException. A gateway endpoint leads only to its own
  region <VPC user guide: gateway endpoints>
- [not simulated] separate addresses for the other services of each region: S3's gateway endpoint also leads
  to the buckets of other regions, and CloudWatch has one set of metrics and alarms, in the first region
"""

from __future__ import annotations

from ec2_lab.api import calls
from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call


def check(call: Call, home: str) -> None:
    """Raise Refused for a wrong endpoint. `home` is the region of the calling host, if it is one."""
    if not call.access_key:
        raise Refused("MissingAuthenticationToken", "Request is missing Authentication Token", 403)
    if call.service == "dynamodb" and call.endpoint in ("dynamodb", "witness"):
        if home and (call.region == home) != (call.endpoint == "dynamodb"):
            raise Refused("InvalidSignatureException", "Credential should be scoped to a valid region.")
        return
    own = call.service if call.service in calls.ENDPOINTS.values() else "api"
    if call.endpoint in (own, calls.EVERYTHING):
        return
    serves = {"api": "ec2", "witness": "dynamodb"}.get(call.endpoint, call.endpoint)
    code = {"json": "InvalidSignatureException", "ec2": "AuthFailure"}.get(
        call.protocol, "SignatureDoesNotMatch"
    )
    raise Refused(code, f"Credential should be scoped to correct service: '{serves}'.", 403)
