"""Commands that set up and test fence devices and SBD."""
