"""Tests of the management library that the shell, tools and console share."""
