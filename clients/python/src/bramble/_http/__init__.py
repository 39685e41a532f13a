"""Requests and event streams, with failover between gateways."""
