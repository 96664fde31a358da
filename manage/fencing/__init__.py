"""Sets up, checks and uses fencing. The fencer itself is in `stonith`."""
