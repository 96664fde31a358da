"""`crm configure apply`: makes the configuration equal to a file.

- `request`: the options, the result and the progress messages
- `impact_limits`: the checks that reject a file for what it would do
- `procedure`: checking, writing, waiting and rolling back
- `declared_file`, `apply_plan`: reading the file, and computing the change
"""
