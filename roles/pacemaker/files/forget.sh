#!/bin/sh
# Remove departed nodes that are not among the MEMBERs from Pacemaker's configuration. Prints what it changes; with CHECK_MODE,
# only that.
# usage: forget.sh "MEMBER…"
crm_node --list | while read -r _id name state; do
    case " $1 " in *" $name "*) continue ;; esac
    [ "$state" != member ] || continue
    echo "Pacemaker's node $name: state: ${state:-lost} -> absent"
    [ "${CHECK_MODE:-}" = True ] || crm_node --force --remove "$name" >&2
done
