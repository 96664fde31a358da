"""Computes the cluster status as a typed model (`model`) and renders it as text, XML, HTML or JSON.

This package never changes the cluster. The model stores times as numbers, which the renderers format.
"""
