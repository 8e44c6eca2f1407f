"""Tag the instances that `primacy apply --only` has passed over, and untag those that have caught up.

The tags only inform `primacy status`, so no failure here stops a change. An instance may be gone or have 50
tags, and an account may allow only certain keys.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from primacy.controller import aws, program
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import BEHIND, tag_list

GONE = "InvalidInstanceID.NotFound"
HINT = "check the instance's tags, and that your credentials allow ec2:CreateTags and ec2:DeleteTags."


def main(region: str, part: str, behind: Sequence[str], caught_up: Sequence[str]) -> dict[str, object]:
    """`behind` and `caught_up` are instance IDs. A record is no change of the cluster."""
    ec2 = aws.client("ec2", region)
    key = BEHIND + part

    # One call for each, because EC2 refuses a whole request for one instance.
    for instance in behind:
        with _warning(f"`primacy status` will not say that {instance} is behind"):
            ec2.create_tags(Resources=[instance], Tags=tag_list({key: "true"}))
    for instance in caught_up:
        with _warning(f"`primacy status` will still say that {instance} is behind"):
            ec2.delete_tags(Resources=[instance], Tags=[{"Key": key}])
    return {"changed": False}


@contextlib.contextmanager
def _warning(consequence: str) -> Iterator[None]:
    try:
        yield
    except aws.ERRORS as error:
        if aws.code_of(error) != GONE:
            program.warn(Failure("AwsCallFailed", f"{consequence}: {error}.", HINT))


if __name__ == "__main__":
    program.run(main)
