"""Bring one inline policy of an IAM role in line. `iam_roles` writes those that are known earlier."""

from __future__ import annotations

from primacy.controller import aws, program
from primacy.controller.iam_roles import Document, inline_changes


@aws.failing_as(
    "RolesNotSetUp", "compare your permissions with `primacy iam-policy`, and repeat the command."
)
def main(region: str, role: str, name: str, document: Document, dry: bool) -> dict[str, object]:
    changes = list(inline_changes(aws.client("iam", region), role, {name: document}, exists=True))
    if not dry:
        for _, make in changes:
            aws.once_visible(make)
    return {"changed": [text for text, _ in changes]}


if __name__ == "__main__":
    program.run(main)
