"""Locks and semaphores, and the leases behind them."""
