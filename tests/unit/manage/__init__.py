"""Tests of the library of shell, tools and console."""
