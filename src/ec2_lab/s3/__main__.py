"""The process that serves a lab's objects: `python -m ec2_lab.s3 --lab NAME --objects FOLDER`.

It lives in the lab's internet namespace, says `ready` when it serves, and ends with its standard input.
For each line there it saves its state, then repeats the line.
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

NICE = 5  # S3 is no machine of ours in AWS: the hosts go first


def main() -> None:
    parser = argparse.ArgumentParser(prog="ec2_lab.s3")
    parser.add_argument("--lab", required=True)
    parser.add_argument("--objects", required=True, type=Path, help="where their content lies")
    given = parser.parse_args()
    paths = LabPaths(given.lab)
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    os.nice(NICE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    namespace.enter(paths.internet_netns)  # threads that are made later live there, too
    from ec2_lab.s3.listeners import Listeners

    listeners = Listeners(paths, given.objects)
    listeners.open(S3_ADDRESS, https=443, http=80)
    print("ready", flush=True)
    for request in sys.stdin:  # until the daemon ends, however it does
        try:
            listeners.save()
        except Exception:  # the daemon reports it; the buckets must stay available
            logging.exception("saving failed")
            print("failed", flush=True)
        else:
            print(request, end="", flush=True)
    os._exit(0)  # nobody waits for answers any more


if __name__ == "__main__":
    main()
