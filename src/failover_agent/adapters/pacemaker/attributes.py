"""Sets promotion scores and maintenance mode, and confirms manual fencing, with Pacemaker's tools."""

from __future__ import annotations

from collections.abc import Sequence

from failover_agent.adapters.pacemaker import inspect
from failover_agent.core.failover.fencing import Membership
from failover_agent.core.model import Unknown
from failover_agent.errors import PacemakerSilent
from primacy_base.common.programs import TookTooLong, run

RESOURCE = "postgresql"  # its id in the configuration that roles/pacemaker loads
SCORE = f"master-{RESOURCE}"  # how Pacemaker names a resource's promotion score
TIMEOUT_S = 10.0
NEVER = "-INFINITY"


class PacemakerTools:
    """Implements `ports.Pacemaker`. On a node without Pacemaker, each call raises PacemakerSilent."""

    def set_score(self, score: int, node: str = "") -> None:
        value = NEVER if score < 0 else str(score)
        whose = ("--node", node) if node else ()
        self._run("promotion score", ("attrd_updater", "--name", SCORE, "--update", value, *whose))

    def set_maintenance_mode(self, off: bool) -> None:
        wanted = "true" if off else "false"
        change = ("crm_attribute", "--type", "crm_config", "--name", "maintenance-mode", "--update", wanted)
        self._run(f"maintenance mode {wanted}", change)

    def membership(self, node: str) -> Membership | Unknown:
        return inspect.membership(node)

    def confirm_off(self, node: str) -> None:
        self._run(f"confirmation that {node} is off", ("stonith_admin", "--confirm", node))

    def _run(self, about: str, argv: Sequence[str]) -> None:
        try:
            done = run(argv, timeout_s=TIMEOUT_S)
            why = "" if done.ok else done.error_line()
        except (OSError, TookTooLong) as error:
            why = str(error)
        if why:
            raise PacemakerSilent.about(
                about,
                value=why,
                expected="Pacemaker to accept it",
                hint="Check `systemctl status corosync pacemaker` and `crm_mon -1` on this node.",
            )
