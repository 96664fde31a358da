"""The conversions between crm syntax and XML for each type of configuration object.

Each module lists its types in `KINDS`. A type implements `Kind`, usually declaratively as a `Table`. Rules and
attribute sets are shared by several types.
"""
