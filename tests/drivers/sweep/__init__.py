"""Runs sequences of administrator commands and faults against the simulator. See docs/design/sweep.md."""
