"""Commands reject invalid input with its position and the expected syntax, and start nothing.

The cases from the parsers' unit tests also run here, through the command line.
"""
