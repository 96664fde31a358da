"""Simulate and explain scheduler runs on a copy of the CIB, with output as text or XML.

Everything happens in memory. The live cluster is never changed.
"""
