"""Checks each invariant at the simulation step that could violate it.

The checkers collect their own evidence, and see the nodes only through the protocols in `lab.simulator.inspection`.
The invariants are listed in docs/design/simulator.md#invariants.
"""
