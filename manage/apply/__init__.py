"""`crm configure apply`: makes the configuration equal to a file.

- `request`: the options, the result and the progress messages
- `impact_limits`: the checks that reject a file for what it would do
- `procedure`: checking, writing, waiting and rolling back

`manage.configuration.apply_plan` computes the change itself.
"""
