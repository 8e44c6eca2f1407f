"""The lab's S3. It runs in a separate process, so that large transfers do not block other API calls.

host ── https, http at 203.0.113.30 ──▶ ┌ python -m ec2_lab.s3 ─────────────────────┐
controller ── daemon (relay) ─ socket ▶ │ faults, IAM ─▶ moto ─▶ objects on disk    │
                                        └────────│──────────────────────────────────┘
                daemon ◀─ control socket: the caller's role and policies, S3 faults ┘
"""
