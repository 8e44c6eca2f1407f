"""Linux adapters: nftables, addresses, sockets, systemd, files and the clock."""
