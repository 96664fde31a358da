"""The seeds of the campaign, which combine all features.

- `features`: draws the features of a seed and builds its scenario
- `fault_kinds`: the faults that apply to a scenario
- `layout`: the configuration, and the instances that must be active under it
- `requests`: what administrators do, and which instances each request may interrupt
- `instance_faults`: faults of clone instances and containers
- `sequences`: migrations and leases that several faults disturb at once
- `cluster`: runs the phases of a seed
"""
