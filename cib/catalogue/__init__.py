"""Definitions of all configuration options, with their types, defaults and descriptions.

The checks, scheduler, controller, shell, tools and reference manual all use these definitions. To add an option,
define it here and read its value through `cib.catalogue.effective_options`.
"""
