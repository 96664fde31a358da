"""Runs `lab.simulator` with seeded faults or from a script. `runner.run_seed` runs one seed."""
