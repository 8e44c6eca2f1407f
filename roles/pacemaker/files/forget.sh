#!/bin/sh
# Remove departed nodes that are not among the MEMBERs from Pacemaker's configuration, and print their names.
# usage: forget.sh "MEMBER…"
crm_node --list | while read -r _id name state; do
    case " $1 " in *" $name "*) continue ;; esac
    [ "$state" = member ] || { crm_node --force --remove "$name" >&2 && echo "$name"; }
done
