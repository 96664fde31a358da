"""Checks recorded incidents against the faults and requests that the simulator injected.

    observer    runs the product's incident recorder beside each simulated controller
    actions     the faults, requests and decoys, each with the causes that describe it truthfully
    services    the services and their dependencies
    oracle      judges incidents by those actions and by what really ran
    cluster     runs the episodes of a seed

Run `python -m lab.simulator.incidents --help`.
"""
