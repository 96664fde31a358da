"""The single source of the product's name and version."""

NAME = "pacekeeper"
RELEASE = "2.0.0"
BUILD = "dev"
"""Identifies the source code. setup.py replaces this value in every build except an editable installation."""
VERSION = f"{RELEASE}-{BUILD}"
