"""`crm report`: what is asked for, its parts of other nodes, and what is found in them.

Nothing gets into a report but through `masking`.
"""
