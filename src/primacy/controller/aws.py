"""Builds the controller's AWS clients, and reads AWS's errors and pages."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from primacy.common.wait import call_with_retry

ERRORS = (BotoCoreError, ClientError)  # AWS did not answer, or refused
DENIED = ("AccessDenied", "AccessDeniedException", "UnauthorizedOperation")
Client = Callable[..., Any]  # takes a service, and a region other than the cluster's


def profile(connect_s: float, read_s: float, attempts: int) -> Config:
    """Return a client's time limits, for a caller that neither PATIENT nor BRIEF suits."""
    retries: Any = {"total_max_attempts": attempts, "mode": "standard"}
    return Config(connect_timeout=connect_s, read_timeout=read_s, retries=retries)


PATIENT = profile(10, 60, attempts=6)  # for calls that a run cannot do without
BRIEF = profile(5, 8, attempts=2)  # for a region or service that may be down, and must not hold up a run


def session(region: str) -> Any:
    return boto3.session.Session(region_name=region)


def client(service: str, region: str, config: Config = PATIENT) -> Any:
    return boto3.client(service, region_name=region, config=config)  # type: ignore[call-overload]


def clients(source: Any, config: Config = PATIENT) -> Client:
    """Return a factory that builds each client of a session once. Only the clients are thread-safe."""

    @functools.cache
    def build(service: str, region: str | None = None, **credentials: str) -> Any:
        return source.client(service, region_name=region, config=config, **credentials)

    return build


def code_of(error: Exception) -> str:
    """Return AWS's error code; empty if AWS did not answer."""
    return error.response["Error"].get("Code", "") if isinstance(error, ClientError) else ""


def unless(call: Callable[[], Any], *codes: str) -> Any:
    """Return the call's result, or None if it fails with one of these error codes."""
    try:
        return call()
    except ClientError as error:
        if code_of(error) not in codes:
            raise
        return None


def retrying(is_transient: Callable[[Exception], object], timeout_s: float, every_s: float) -> Client:
    """Return a function `(call, **parameters)` that repeats the call after transient errors."""

    def retry(call: Callable[..., Any], **parameters: object) -> Any:
        return call_with_retry(functools.partial(call, **parameters), is_transient, timeout_s, every_s)

    return retry


def search(client: Any, operation: str, expression: str, **parameters: object) -> list[Any]:
    """Return what a JMESPath expression selects from all pages of an operation."""
    found = client.get_paginator(operation).paginate(**parameters).search(expression)
    return [one for one in found if one is not None]  # None stands for a page without the key
