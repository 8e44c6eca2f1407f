"""AWS API clients tuned for failover: kept warm, one attempt per call, never waiting for credentials."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import botocore.credentials
import botocore.session
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, NoCredentialsError, PartialCredentialsError

from failover_agent.adapters.aws import service_models
from failover_agent.adapters.aws.clock_skew import SERVER_CLOCK
from failover_agent.adapters.aws.names import ENDPOINT_NAMES
from failover_agent.core.model import Unknown
from failover_agent.errors import (
    AgentError,
    ApiRefused,
    ApiThrottled,
    CredentialsMissing,
    Ec2Unreachable,
    RightMissing,
    StoreSchemaWrong,
    StoreTableMissing,
    StoreUnreachable,
)
from primacy_base.common.aws_clients import by_service

if TYPE_CHECKING:
    from botocore.client import BaseClient
    from botocore.model import OperationModel

# The metadata service issues new credentials at least five minutes before the old ones expire, and botocore
# asks from fifteen minutes before, so refreshing every two minutes is always in time.
REFRESH_EVERY_S = 120.0
RETRY_S = 5.0  # at the earliest, while calls find none or AWS rejects them
FIRST_S = 1.0  # a start waits this long for them: a restarted agent has a lease to renew through its peers
SEARCH_S = 3.0  # and a call this long, so that its error names the credentials rather than the service
METADATA_TIMEOUT_S = 2
METADATA_ATTEMPTS = 3

# Errors that ask for a retry, as opposed to refusals.
_THROTTLED = frozenset(
    {
        "ThrottlingException",
        "Throttling",
        "RequestLimitExceeded",
        "ProvisionedThroughputExceededException",
        "RequestThrottled",
    }
)
_NO_RIGHT = frozenset({"AccessDeniedException", "AccessDenied", "UnauthorizedOperation"})
_EXPIRED = frozenset({"ExpiredTokenException", "ExpiredToken", "RequestExpired"})
_NO_IDENTITY = _EXPIRED | frozenset(
    {
        "AuthFailure",
        "UnrecognizedClientException",
        "InvalidClientTokenId",
        "InvalidSignatureException",
        "SignatureDoesNotMatch",
    }
)
_NO_TABLE = "ResourceNotFoundException"


def new_session() -> botocore.session.Session:
    """Return a session that retries the instance metadata service, which botocore by default asks once."""
    session = botocore.session.get_session()
    session.set_config_variable("metadata_service_timeout", METADATA_TIMEOUT_S)
    session.set_config_variable("metadata_service_num_attempts", METADATA_ATTEMPTS)
    return session


class CredentialsAhead(botocore.credentials.Credentials):
    """Credentials that a background thread refreshes, so that no lease renewal waits for them.

    They come from the SDK's provider chain (environment, files, container, instance metadata).
    """

    def __init__(self) -> None:
        super().__init__("", "")
        self._frozen: botocore.credentials.ReadOnlyCredentials | None = None
        self._has_searched = threading.Event()
        self._are_wanted = threading.Event()
        threading.Thread(target=self._keep_fresh, name="credentials", daemon=True).start()
        self._has_searched.wait(FIRST_S)

    def get_frozen_credentials(self) -> botocore.credentials.ReadOnlyCredentials:
        self._has_searched.wait(SEARCH_S)
        if self._frozen is None:
            self._are_wanted.set()
            raise NoCredentialsError
        return self._frozen

    def refresh_if_rejected(self, parsed: Mapping[str, Any], **_more: object) -> None:
        """Refresh them soon if AWS has rejected them."""
        if parsed.get("Error", {}).get("Code") in _NO_IDENTITY:
            self._are_wanted.set()

    def _refresh(self) -> None:
        try:
            # A new session each time: one that found no credentials would not search again.
            found = new_session().get_credentials()
            if found is not None:
                self._frozen = found.get_frozen_credentials()
        except (BotoCoreError, RuntimeError, OSError, ValueError):  # RuntimeError: expired, by our clock
            return  # keep the old ones; a call reports it when they no longer work
        finally:
            self._has_searched.set()

    def _keep_fresh(self) -> None:
        while True:
            self._refresh()
            self._are_wanted.clear()
            threading.Event().wait(RETRY_S)
            self._are_wanted.wait(REFRESH_EVERY_S - RETRY_S)


class _Ahead(botocore.credentials.CredentialResolver):
    def __init__(self, credentials: CredentialsAhead) -> None:
        super().__init__([])
        self._credentials = credentials

    def load_credentials(self) -> CredentialsAhead:
        return self._credentials


@by_service
def client(
    service: str, *, region: str, endpoint_url: str, timeout_s: float, credentials: CredentialsAhead
) -> BaseClient:
    """Return a thread-safe client with one attempt per call and TCP keepalives."""
    session = botocore.session.get_session()
    session.register_component("credential_provider", _Ahead(credentials))
    session.register_component("data_loader", service_models.loader(service))
    created = session.create_client(
        service,
        region_name=region,
        endpoint_url=endpoint_url or None,
        config=Config(
            connect_timeout=timeout_s,
            read_timeout=timeout_s,
            retries={"total_max_attempts": 1},
            tcp_keepalive=True,
            max_pool_connections=16,
            # Use the regional endpoint: an account-specific one would be another name to resolve.
            account_id_endpoint_mode="disabled",
        ),
    )
    SERVER_CLOCK.serve(created)
    ENDPOINT_NAMES.add(service, created.meta.endpoint_url)
    created.meta.events.register("after-call", credentials.refresh_if_rejected)
    created.meta.events.register("provide-client-params", _refuse_what_no_role_may)
    return created


def _refuse_what_no_role_may(model: OperationModel, **_more: object) -> None:
    """Deny calls outside the nodes' IAM policy, as AWS would, so that tests catch a missing permission."""
    action = f"{model.service_model.service_name}:{model.name}"
    if action not in service_models.ACTIONS:
        text = f"{action} is not in the nodes' policy (tools/manual/node_policy.py)"
        raise ClientError({"Error": {"Code": "AccessDenied", "Message": text}}, model.name)


def why(error: Exception, *, about: str) -> str:
    """Describe a failed call in one line for `Unknown`, with a remedy if there is one."""
    if isinstance(error, ClientError):
        code = code_of(error)
        text = _text_of(error)
        if code in _NO_RIGHT:
            return f"{about}: not allowed ({code}); grant the permission to the instance role: {text}"
        if code == _NO_TABLE:
            return f"{about}: there is no such table; see `primacy explain StoreTableMissing`"
        if code in _THROTTLED:
            return f"{about}: throttled ({code})"
        return f"{about}: {code}: {text}"
    return f"{about}: {type(error).__name__}: {error}"


def unknown(error: Exception, *, about: str, action: str) -> Unknown:
    """Wrap the failure of `action` (as IAM spells it) in `Unknown`, with the matching error as its cause."""
    return Unknown(why(error, about=about), cause=fault(error, about=about, action=action))


def fault(error: Exception, *, about: str, action: str) -> AgentError:
    """Translate a botocore error into the matching AgentError."""
    if isinstance(error, ClientError):
        return _refused(error, about, action)
    if isinstance(error, NoCredentialsError | PartialCredentialsError):
        return CredentialsMissing.about(
            "this node's AWS credentials",
            value="none found",
            expected="credentials of the instance role, from the metadata service",
            hint=f"{_CHECK_METADATA} If it has no instance profile, run `primacy apply`.",
        )

    prefix = action.partition(":")[0]
    service, silent = _SILENT[prefix]
    if failure := ENDPOINT_NAMES.failure(prefix):
        return silent.about(about, value=failure, expected=f"the address of {service}", hint=_CHECK_RESOLVER)
    return silent.about(
        about,
        value=f"no answer ({type(error).__name__}: {error})",
        expected=f"a response from {service}",
        hint=_WAY[service],
    )


_SILENT: dict[str, tuple[str, type[AgentError]]] = {
    "dynamodb": ("DynamoDB", StoreUnreachable),
    "ec2": ("EC2", Ec2Unreachable),
}
_CHECK_METADATA = "Check that this host reaches the instance metadata service at 169.254.169.254."
_CHECK_RESOLVER = (
    "Try the name with `getent hosts`, and check /etc/resolv.conf and the VPC's DNS settings. Do not reboot:"
    " the agent uses the addresses that it knows."
)
_WAY = {
    "DynamoDB": "Check this node's egress: the gateway endpoint in its subnet's route table, and its security"
    " group. If every node reports this, DynamoDB is unavailable: wait.",
    "EC2": "Check this zone's NAT instance, its source/destination check, and this subnet's default route.",
}


def _refused(error: ClientError, about: str, action: str) -> AgentError:
    code = code_of(error)
    text = _text_of(error)
    if code in _NO_RIGHT:
        return RightMissing.about(
            action,
            value=f"not allowed ({code}) for {about}: {text}",
            expected="permission for this node's IAM role",
            hint="Run `primacy apply` on the controller to restore the role's permissions. Also check for a"
            " Deny.",
        )
    if code == _NO_TABLE:
        return StoreTableMissing.about(
            about,
            value="there is no such table",
            expected="the table named under `store` in agent.yml",
            hint="Run `primacy apply` on the controller to create it. Then see"
            " `primacy explain LeaseMissing`.",
        )
    if code == "ValidationException" and "key" in text.lower():
        return StoreSchemaWrong.about(
            about,
            value=text,
            expected="partition key cluster (S) and sort key item (S)",
            hint="Another program owns the table. Set primacy_store_table to Primacy's own and run"
            " `primacy apply` on the controller.",
        )
    if code in _THROTTLED:
        return ApiThrottled.about(
            action,
            value=code,
            expected="a response",
            hint="Find out what else in this account uses up the API rate limit. The agent retries.",
        )
    if code in _EXPIRED:
        return CredentialsMissing.about(
            "this node's AWS credentials",
            value=f"the credentials have expired ({code}), and no new ones have arrived",
            expected="fresh credentials from the instance metadata service",
            hint=f"{_CHECK_METADATA} Also check the instance profile's role, and the clock (`timedatectl`).",
        )
    if code in _NO_IDENTITY:
        return CredentialsMissing.about(
            "this node's AWS credentials",
            value=f"{code}: {text}",
            expected="credentials that AWS accepts",
            hint="Check the role of the instance profile, and this host's clock (`timedatectl`).",
        )
    return ApiRefused.about(
        action, value=f"{code}: {text} ({about})", expected="a response", hint="See the AWS status page."
    )


def code_of(error: ClientError) -> str:
    return str(error.response.get("Error", {}).get("Code", ""))


def _text_of(error: ClientError) -> str:
    return str(error.response.get("Error", {}).get("Message", ""))
