"""The manual's commands that create the controller's policies, and a stand-in for the AWS CLI."""

import re

from tests.unit.roles.region import ROOT

ROLE = "primacy-operator"
AWS_CLI = """
import sys
if sys.argv[1] == "--version":
    sys.exit(print("aws-cli/2.31.2"))
import boto3, jmespath
service, command, *words = sys.argv[1:]
assert service == "iam", service
names = [word[2:].title().replace("-", "") for word in words[::2]]
values = [open(word[7:]).read() if word.startswith("file://") else word for word in words[1::2]]
given = dict(zip(names, values, strict=True))
query, _ = given.pop("Query", "`null`"), given.pop("Output", "")
print(jmespath.search(query, getattr(boto3.client(service), command.replace("-", "_"))(**given)) or "")
"""


def block(page: str, containing: str) -> str:
    blocks = re.findall(r"^```sh\n(.*?)^```", (ROOT / "docs" / page).read_text(), re.MULTILINE | re.DOTALL)
    (found,) = (one for one in blocks if containing in one)
    return found


RECIPE = block("reference/iam-ports-costs.md", "create-policy ")
