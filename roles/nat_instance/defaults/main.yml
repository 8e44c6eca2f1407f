---
nat_instance_inside_cidrs: ["{{ primacy_vpc_cidr }}"]
nat_instance_sysctls:
  net.ipv4.ip_forward: 1
  # Loose mode, because packets enter and leave on one interface. The kernel uses the higher of "all" and the interface's value.
  net.ipv4.conf.all.rp_filter: 2
  net.ipv4.conf.*.send_redirects: 0
