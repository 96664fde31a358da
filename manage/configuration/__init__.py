"""The cluster configuration.

- `language`: crm syntax, and its conversion to and from XML
- `editing`: the working copy, and loading, merging and showing its objects
- `checks`: the checks of `commit` and `verify`
- `change`: the one operation that merges, reviews and commits an edit
- `apply`: making the configuration equal to a file
- `versions`: earlier versions, undo, and live edits of cib.xml
"""
