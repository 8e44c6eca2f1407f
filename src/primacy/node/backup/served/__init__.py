"""The record of which cluster and generation served the clients when. Every restore consults it."""
