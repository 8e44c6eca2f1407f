#!/bin/sh
# Print whether RELEASE_DIR is completely installed, then the platform that a prebuilt release must match.
# usage: inspect.sh RELEASE_DIR
[ -e "$1/.complete" ] && echo complete || echo missing
. /etc/os-release
echo "$ID-${VERSION_ID:-}-$(uname -m)-$(python3 -c 'import platform; print(platform.python_version())')"
