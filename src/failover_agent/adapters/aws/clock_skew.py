"""Signs requests with AWS's time when this host's clock is wrong (L7).

AWS rejects a signature that is more than a few minutes off, and a healthy primary could then not renew its
lease. Every response, even an error, has AWS's time in its Date header. The offset is used only for signing.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING, Any

import botocore.auth

if TYPE_CHECKING:
    from botocore.client import BaseClient

# Tolerance for the Date header's rounding and the response's latency. Far below the skew that AWS rejects.
IGNORED_S = 30.0
_FORM = "%Y%m%dT%H%M%SZ"  # of SigV4


class ServerClock:
    """The offset of AWS's clock from this host's, according to the last response."""

    def __init__(self, wall: Callable[[], float] = time.time) -> None:
        self._wall = wall
        self.offset_s = 0.0
        self.measured_offset_s: float | None = None  # the raw offset, however small; None before any response

    def update_offset(self, headers: Mapping[str, str]) -> None:
        try:
            theirs = parsedate_to_datetime(headers["date"])
        except (KeyError, ValueError, TypeError):
            return  # not a response from AWS, so it says nothing about the time
        if theirs.tzinfo is None:
            theirs = theirs.replace(tzinfo=UTC)
        self.measured_offset_s = offset_s = theirs.timestamp() - self._wall()
        self.offset_s = offset_s if abs(offset_s) > IGNORED_S else 0.0

    def serve(self, client: BaseClient) -> None:
        """Sign the requests of `client` with this clock, and update the offset from every response."""

        def on_response(response_dict: Mapping[str, Any], **_: object) -> None:
            self.update_offset({name.lower(): value for name, value in response_dict["headers"].items()})

        client.meta.events.register("choose-signer", lambda **_: SIGNATURE)  # type: ignore[arg-type]  # it is used
        client.meta.events.register("before-parse", on_response)

    def signer(self) -> type[botocore.auth.SigV4Auth]:
        """Return a SigV4 signer that uses this clock."""
        clock = self

        class ByServerClock(botocore.auth.SigV4Auth):
            def _modify_request_before_signing(self, request: Any) -> None:
                if clock.offset_s:
                    now = datetime.strptime(request.context["timestamp"], _FORM).replace(tzinfo=UTC)
                    request.context["timestamp"] = (now + timedelta(seconds=clock.offset_s)).strftime(_FORM)
                super()._modify_request_before_signing(request)  # type: ignore[misc]  # not in the stubs

        return ByServerClock


SERVER_CLOCK = ServerClock()
SIGNATURE = "primacy-v4"
botocore.auth.AUTH_TYPE_MAPS[SIGNATURE] = SERVER_CLOCK.signer()
