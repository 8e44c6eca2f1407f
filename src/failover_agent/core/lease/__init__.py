"""The lease: its writes, its expiry, heartbeats, promises and relays."""
