"""This agent's contact with the partner cluster and the witness."""

from failover_agent.runtime.regions.contact import Partner, Regions

__all__ = ["Partner", "Regions"]
