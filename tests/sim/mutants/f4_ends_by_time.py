from failover_agent.runtime.quorum.seals import Sealer
from tests.sim.mutants import Mutant

MUTANT = Mutant(
    rule="F4",
    wrong="a seal expires one renewal interval after the primary is suspected",
    function=Sealer.end_or_keep_seal,
    text="ends(self._seal, self._seen.item)",
    instead=(
        "(ends(self._seal, self._seen.item) or self._clock.now() - self._seen.token_seen_at"
        " > self._timings.suspect_after_s + self._timings.beat_s)"
    ),
)
