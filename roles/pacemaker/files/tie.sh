#!/bin/sh
# Put Pacemaker into maintenance mode and wait until it is idle. Prints the resources that are not Primacy's.
set -eu
crm_attribute --type crm_config --name primacy-changes-stack --update true >&2 # see decide.sh
crm_attribute --type crm_config --name maintenance-mode --update true >&2
crm_resource --wait --timeout=120 >&2
crm_resource --list-raw | sed 's/:.*//' | sort -u | grep -vxE 'postgresql|writer|fence-primacy-.*|fence-aws' || true
