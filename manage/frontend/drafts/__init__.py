"""Drafts: sets of configuration changes that are edited, previewed and then applied atomically.

A draft is based on a `WorkingCopy`. Forms, crm syntax and XML are three views of the same objects, so a form produces
the same configuration as the equivalent crm command. Secrets are masked in all three.
"""
