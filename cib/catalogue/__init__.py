"""What can be set in a configuration: each option once, with its kind, its default in force and what it is for.

Checks, policy engine, controller, shell, completion and tools read it here. A new option begins with an entry, and
whoever heeds it reads its value through `in_force`. `objects` has the elements that they are set in.
"""
