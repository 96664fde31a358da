"""Cores with one deliberate defect each, which the simulator must detect."""
