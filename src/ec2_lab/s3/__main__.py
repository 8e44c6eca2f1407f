"""A lab's S3 server: `python -m ec2_lab.s3 --lab NAME --objects DIRECTORY`.

It runs in the lab's internet namespace, prints `ready` when it is serving, and exits when its standard input
closes. For each input line it saves its state, then echoes the line.
"""

from __future__ import annotations

import argparse
import logging
import os
import resource
import sys
from pathlib import Path

from ec2_lab.model import S3_ADDRESS, LabPaths
from ec2_lab.vpc import namespace

NICE = 5  # in AWS, S3 takes no CPU from the hosts


def main() -> None:
    parser = argparse.ArgumentParser(prog="ec2_lab.s3")
    parser.add_argument("--lab", required=True)
    parser.add_argument("--objects", required=True, type=Path, help="directory for object data")
    given = parser.parse_args()
    paths = LabPaths(given.lab)
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    os.nice(NICE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    namespace.enter(paths.internet_netns)  # later threads inherit the namespace
    from ec2_lab.s3.listeners import Listeners

    listeners = Listeners(paths, given.objects)
    listeners.open(S3_ADDRESS, https=443, http=80)
    print("ready", flush=True)
    for request in sys.stdin:  # until the daemon exits or is killed
        try:
            listeners.save()
        except Exception:  # the daemon reports it; the buckets must stay available
            logging.exception("saving failed")
            print("failed", flush=True)
        else:
            print(request, end="", flush=True)
    os._exit(0)  # no client is waiting any more


if __name__ == "__main__":
    main()
