"""The context of a command invocation: arguments, environment, standard streams and preferences.

The tools and the shell use this package. The library (`manage`) does not, so that programs without a command
line can use the library too.
"""
