"""The view models from which the console builds pages and JSON responses. Times are numbers.

Within version 1 of the API, fields may be added, but none is removed or changes its meaning.
"""
