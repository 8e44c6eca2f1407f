---
app_host_endpoints: >-
  {{ primacy_routed_endpoints + primacy_pool_services + primacy_reader_balancer_services + primacy_writer_balancer_services }}
# TCP retransmissions before a connection fails, for the whole host. 15 is Linux's default; 1 aborts uploads that stall.
app_host_tcp_retries2: 15
