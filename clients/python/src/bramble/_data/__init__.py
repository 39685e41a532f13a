"""Reads, writes and watches of keys and logs."""
