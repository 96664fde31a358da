"""Tests of host setup and administration."""
