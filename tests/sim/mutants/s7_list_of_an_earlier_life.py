from tests.sim.mutants import Mutant
from tests.sim.postgres import SimPostgres

MUTANT = Mutant(
    rule="S7",
    wrong="a former primary keeps its synchronous_standby_names and is promoted with it",
    function=SimPostgres.start_standby,
    text="self.written = NO_QUORUM",
    instead="pass",
    also=Mutant(
        "S7",
        "",
        SimPostgres.follow,
        "self.written = NO_QUORUM",
        "pass",
        Mutant("S7", "", SimPostgres.promote, "self._confirm_no_sync_standbys()", "pass"),
    ),
)
