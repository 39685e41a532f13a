"""Errors, values, settings and the two ways to wait."""
