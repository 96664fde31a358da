"""Holds the program of a rolling restart, whose module name is an interface between releases."""
