"""The health findings about SBD."""
