"""Linux adapters: nftables, addresses, systemd, state files and the clock."""
