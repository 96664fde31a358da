"""Simulate the execution of a transition and compute the resulting cluster status."""
