"""Create the lease table with CloudFormation, or record the cluster as one more of its users.

The clusters of a region share table and stack. The table's tags and its items say which clusters use it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Literal, ParamSpec, TypeVar

from botocore.exceptions import ClientError

from primacy.controller import aws, diff, program
from primacy.controller.aws import Client, code_of, items, unless
from primacy.controller.ownership.guard import SOME_USER, complete_tags, refuse_foreign
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, Resource, Tags, tag_list, tags_from
from primacy_base.common.wait import call_with_retry

if TYPE_CHECKING:
    from mypy_boto3_cloudformation import (
        CloudFormationClient,
        StackCreateCompleteWaiter,
        StackDeleteCompleteWaiter,
        StackUpdateCompleteWaiter,
    )
    from mypy_boto3_cloudformation.type_defs import (
        ParameterTypeDef,
        StackTypeDef,
        UpdateStackInputTypeDef,
        WaiterConfigTypeDef,
    )
    from mypy_boto3_dynamodb import DynamoDBClient

MARK = {"primacy": "store"}  # on the stack of every release; CloudFormation copies it to the table
WITHOUT_TABLE = ("CREATE_FAILED", "ROLLBACK_IN_PROGRESS", "ROLLBACK_FAILED", "ROLLBACK_COMPLETE")
WITH_TABLE = ("CREATE_COMPLETE", "UPDATE_COMPLETE", "UPDATE_ROLLBACK_COMPLETE")
REMEDY = "choose another primacy_store_table."
TAGS_MAX = 50
P = ParamSpec("P")
T = TypeVar("T")
EVERY_2_S: WaiterConfigTypeDef = {"Delay": 2, "MaxAttempts": 300}
BUSY = ("ResourceInUseException", "LimitExceededException")
STEP_S = 1.0
PATIENCE_S = 60.0


def stack_name(table: str) -> str:
    return f"primacy-store-{table}"


def table_tags(dynamodb: DynamoDBClient, name: str) -> tuple[str, Tags]:
    """Return a table's ARN, which is empty if it does not exist, and its tags."""
    found = unless(lambda: dynamodb.describe_table(TableName=name), "ResourceNotFoundException")
    if found is None:
        return "", {}
    arn = found["Table"]["TableArn"]
    pages = dynamodb.get_paginator("list_tags_of_resource").paginate(ResourceArn=arn)
    listed = unless(lambda: items(pages, lambda page: page.get("Tags")), "ResourceNotFoundException")
    return arn, tags_from(listed)


def once_idle(call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Repeat a change of a table's tags. DynamoDB refuses it while it applies an earlier change."""
    change = partial(call, *args, **kwargs)
    return call_with_retry(change, lambda error: code_of(error) in BUSY, PATIENCE_S, STEP_S)


def find(client: Client, name: str) -> tuple[Resource | None, Resource | None]:
    """Return the table and its stack. A stack that failed on somebody else's table proves nothing."""
    dynamodb = client("dynamodb")
    table = None
    stack = None
    described = _describe_stack(client("cloudformation"), name)
    if described:
        tags = tags_from(described.get("Tags"))
        implied = SOME_USER if MARK.items() <= tags.items() else {}
        stack = Resource("CloudFormation stack", stack_name(name), tags, _by_update, REMEDY, True, implied)
    arn, tags = table_tags(dynamodb, name)
    if arn:
        is_made = stack and stack.implied_tags and described and described["StackStatus"] not in WITHOUT_TABLE
        implied = SOME_USER if is_made or MARK.items() <= tags.items() else {}

        def add_tags(missing: Tags) -> None:
            once_idle(dynamodb.tag_resource, ResourceArn=arn, Tags=tag_list(missing))

        table = Resource("DynamoDB table", name, tags, add_tags, REMEDY, bool(implied), implied)
    return table, stack


@contextmanager
def excusing_outage(client: Client, name: str) -> Iterator[None]:
    """Let a run continue while DynamoDB is down, if CloudFormation shows that Primacy created the table."""
    try:
        yield
    except aws.ERRORS as error:
        if not aws.is_outage(error):
            raise
        stack = _describe_stack(client("cloudformation"), name)
        if stack is None or stack["StackStatus"] not in WITH_TABLE:
            raise
        if not MARK.items() <= tags_from(stack.get("Tags")).items():
            raise
        message = f"DynamoDB does not answer, so the table {name} is left as it is."
        program.warn(Failure("LeaseTableNotChecked", message, "run `primacy apply` again once it answers."))


def _by_update(_tags: Tags) -> None:
    raise AssertionError("a stack names no user, so only `settle` tags it")


def _describe_stack(stacks: CloudFormationClient, table: str) -> StackTypeDef | None:
    found = unless(lambda: stacks.describe_stacks(StackName=stack_name(table)), "ValidationError")
    return found["Stacks"][0] if found else None


def settle(client: Client, owner: Owner, name: str, template: str, *, dry: bool = False) -> Iterator[str]:
    """Apply and yield each change. Raises Taken."""
    table, stack = find(client, name)
    refuse_foreign(owner, table, stack)
    if dry:
        yield from _preview(owner, name, table, stack)
        return
    stacks = client("cloudformation")
    described = _describe_stack(stacks, name) if stack else None
    status = described["StackStatus"] if described else ""
    if status in ("CREATE_IN_PROGRESS", "UPDATE_IN_PROGRESS"):  # an interrupted run, or another cluster's
        _wait(stacks, "create" if status == "CREATE_IN_PROGRESS" else "update", name)
        table, stack = find(client, name)
    parameters: list[ParameterTypeDef] = [{"ParameterKey": "TableName", "ParameterValue": name}]
    # A tag keeps the value that another cluster gave it.
    tags = tag_list({**owner.custom_tags, **(stack.tags if stack else MARK)})
    if table is None:
        if stack:  # left by a failed creation or an interrupted teardown
            delete_stack(stacks, name)
        stacks.create_stack(
            StackName=stack_name(name), TemplateBody=template, Parameters=parameters, Tags=tags
        )
        _wait(stacks, "create", name)
        yield "stack"
    elif stack and status not in WITHOUT_TABLE:
        wanted: UpdateStackInputTypeDef = {
            "StackName": stack_name(name),
            "TemplateBody": template,
            "Parameters": parameters,
            "Tags": tags,
        }
        if _update(stacks, wanted):
            _wait(stacks, "update", name)
            yield "stack"
    if complete_tags(_as_user(find(client, name)[0], owner), owner):
        yield "tags"


def _preview(owner: Owner, name: str, table: Resource | None, stack: Resource | None) -> Iterator[str]:
    """The stack's template is not compared, because only an update of Primacy changes it."""
    if table is None:
        diff.creation(f"DynamoDB table {name}")
        yield "stack"
    elif stack and (missing := {k: v for k, v in owner.custom_tags.items() if k not in stack.tags}):
        diff.change(f"CloudFormation stack {stack.name}", "tags", {}, missing)
        yield "stack"
    elif (as_user := _as_user(table, owner)) and (missing := as_user.missing_tags(owner)):
        diff.change(f"DynamoDB table {name}", "tags", dict.fromkeys(missing), missing)
        yield "tags"


def _update(stacks: CloudFormationClient, wanted: UpdateStackInputTypeDef) -> bool:
    try:
        stacks.update_stack(**wanted)
    except ClientError as error:
        if "No updates are to be performed" not in str(error):
            raise
        return False
    return True


def _as_user(table: Resource | None, owner: Owner) -> Resource | None:
    """On a table that has no room for more tags, the cluster's items alone record it."""
    if table is None or len({*table.tags, *owner.shared_tags()}) > TAGS_MAX:
        return None
    return replace(table, implied_tags=owner.user_tag())


def delete_stack(stacks: CloudFormationClient, table: str) -> None:
    """The table outlives it."""
    stacks.delete_stack(StackName=stack_name(table))
    _wait(stacks, "delete", table)


def _wait(stacks: CloudFormationClient, change: Literal["create", "update", "delete"], table: str) -> None:
    waiters: dict[str, StackCreateCompleteWaiter | StackUpdateCompleteWaiter | StackDeleteCompleteWaiter] = {
        "create": stacks.get_waiter("stack_create_complete"),
        "update": stacks.get_waiter("stack_update_complete"),
        "delete": stacks.get_waiter("stack_delete_complete"),
    }
    waiters[change].wait(StackName=stack_name(table), WaiterConfig=EVERY_2_S)


def main(region: str, table: str, cluster: str, template: str, dry: bool) -> dict[str, object]:
    owner = Owner.from_environment(cluster, region)
    hint = (
        "compare your permissions with `primacy iam-policy`. `aws cloudformation describe-stack-events"
        f" --region {region} --stack-name {stack_name(table)}` shows why a stack failed."
    )
    with aws.failing_as("LeaseTableUnavailable", hint, f"cannot set up the table {table}"):
        client = aws.clients(aws.session(region))
        changed: list[str] = []
        with excusing_outage(client, table):
            changed += settle(client, owner, table, template, dry=dry)
        return {"changed": changed}


if __name__ == "__main__":
    program.run(main)
