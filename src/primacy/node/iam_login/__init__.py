"""Verifies the tokens of IAM logins for PostgreSQL, in a service apart from the agent.

PostgreSQL passes the client's password, a token of STS GetWebIdentityToken, as an LDAP simple bind. No login
waits for the network: the issuers' public keys are on disk.
"""

from __future__ import annotations

MAX_AGE_S = 900  # whatever duration the client asked STS for


def audience(cluster: str, role: str) -> str:
    """Return the audience of the tokens for one role of one cluster."""
    return f"primacy:{cluster}:{role}"
