"""Errors of a pair of clusters in two regions."""

from __future__ import annotations

from primacy_base.common.errors import AgentError


class PartnerUnreachable(AgentError):
    """No agent of the partner cluster answers: its region, its nodes or the VPC peering has failed.

    The writer continues as long as it reaches the witness, but the standby cluster falls behind.
    """

    remedy = (
        "Check the partner's nodes, the peering's routes, and port 8009 between the regions. If the writer's"
        " region is lost, run `primacy -i STANDBY_INVENTORY region takeover`."
    )


class WitnessUnreachable(AgentError):
    """The witness cannot be read. The writer continues as long as it reaches the partner.

    No takeover is possible meanwhile.
    """

    remedy = (
        "Check this node's NAT route, and DynamoDB in the witness's region. If the table or its item was"
        " deleted, run `primacy apply` on the controller. If the writer's region is lost too, make sure that"
        " its instances stay stopped, and run"
        " `primacy -i STANDBY_INVENTORY region detach --partner-is-gone`."
    )


class NoWritePermission(AgentError):
    """The writer has reached neither the partner nor the witness for 20 s, so its gate is closed.

    The partner may have taken over. Writes resume by themselves as soon as either answers that it has not.
    """

    remedy = (
        "Restore this region's egress or the peering, or run `primacy -i PARTNER_INVENTORY region takeover`."
        " In a pair without a witness, `primacy region takeover` makes this cluster write again. If both"
        " other regions are lost, make sure that the partner's instances stay stopped, and run"
        " `primacy region detach --partner-is-gone`."
    )


class PartnerDetached(AgentError):
    """The partner has ended the pair, so this cluster no longer receives WAL, and cannot be cloned again."""

    remedy = (
        "Remove it with `primacy teardown -e teardown_final_snapshot=false` on the controller. Or, if it has"
        " a running standby, keep the partner's clients from it and run"
        " `primacy region detach --independent-copy`: it then accepts writes beside the partner."
    )


class DetachIncomplete(AgentError):
    """`primacy region detach --partner-is-gone` has begun in this cluster, and has not promoted it.

    The partner stops writing when it learns of that, so neither cluster writes until the command completes.
    """

    remedy = "Unless the command is still running, run `primacy region detach --partner-is-gone` again."


class SlotGivenUp(AgentError):
    """In a pair, a replication slot no longer retains the WAL that its consumer needs.

    It retained more than `max_slot_wal_keep_size`, or more than is still free on this node's volume.
    """

    remedy = (
        "A cluster or node that returns reads the WAL archive if there is one, and is cloned otherwise. Until"
        " it has caught up, a takeover there loses all later commits. Grow the volumes to retain more."
    )


class SourcePromoted(AgentError):
    """A server of a migration's source is a primary, although the switch has made this cluster the writer.

    Both sides may accept writes, and nothing here can stop the source.
    """

    remedy = (
        "Keep the clients from that server at once, and save what they have written there. Then make it a"
        " standby of this cluster again, which needs pg_rewind or a new copy, or shut the source down and run"
        " `primacy migrate finish`."
    )


class RegionRefused(AgentError):
    """A `primacy region` command was refused, or did not complete."""

    remedy = "The message gives the reason. Check `primacy -i EACH_INVENTORY status` before you retry."
