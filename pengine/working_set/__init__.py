"""The working data of one scheduler run: nodes, resources, actions and their relationships.

The data is built from the parsed CIB, updated by each stage in turn, and discarded after the run.
"""
