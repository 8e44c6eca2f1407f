#!/bin/sh
# Move the data directory FROM to TO. Across file systems, copy it and rename the copy once it is complete.
# usage: place.sh FROM TO
set -eu
from=$1 to=$2
parent=$(dirname "$to")
install -d -o postgres -g postgres -m 0700 "$parent"
rmdir "$to" 2>/dev/null || true
if [ "$(stat -c %d "$from")" = "$(stat -c %d "$parent")" ]; then
    mv -T "$from" "$to"
else
    rm -rf "$to.copying"
    cp -a -T "$from" "$to.copying"
    # The cluster uses the tablespaces in place. The original data directory is relinked to a copy of them.
    for link in "$to.copying"/pg_tblspc/*; do
        [ -L "$link" ] || continue
        location=$(readlink "$link")
        location=${location%/primacy-kept-adopted} kept=${location%/primacy-kept-adopted}/primacy-kept-adopted
        if [ ! -e "$kept" ]; then
            rm -rf "$kept.copying"
            install -d -o postgres -g postgres -m 0700 "$kept.copying"
            cp -a "$location/PG_$(cat "$from/PG_VERSION")"_* "$kept.copying"
            sync -f "$location"
            mv -T "$kept.copying" "$kept"
        fi
        ln -sfnT "$location" "$link"
        ln -sfnT "$kept" "$from/pg_tblspc/${link##*/}"
    done
    sync -f "$parent"
    mv -T "$to.copying" "$to"
fi
sync -f "$parent"
