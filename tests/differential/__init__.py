"""Differential tests that compare the scheduler with Pacemaker's on random CIBs.

`configuration`, `constraints` and `history` generate a CIB. `decisions` runs and compares both schedulers,
`versions` accounts for known version differences, and `shrink` minimises a failing CIB. `search` repeats this for
many seeds:

    python -m tests.differential.search --seed 1 --count 1000
"""
