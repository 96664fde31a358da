"""The state of a cluster.

- `status`: the current state
- `history`: past events, from logs and saved scheduler inputs
- `simulation`: predictions and explanations of the scheduler's results
- `command_outcomes`: whether a command succeeded, and what it would interrupt
"""
