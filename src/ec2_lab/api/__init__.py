"""The region's AWS API: moto behind a front end that corrects it and makes every call atomic.

After each change, the engine applies the API's state to the hosts and the network.
"""

from __future__ import annotations

import os

# moto reads these at import time. Its own AMI list takes 1.3 s to load, and the region registers its own AMI.
os.environ.setdefault("MOTO_EC2_LOAD_DEFAULT_AMIS", "false")
# Always take the bucket from the path, whatever the host name (s3.request moves it there).
os.environ.setdefault("S3_IGNORE_SUBDOMAIN_BUCKETNAME", "true")

REGION = "eu-central-1"
ZONES = ("eu-central-1a", "eu-central-1b", "eu-central-1c")
ACCOUNT = "123456789012"
