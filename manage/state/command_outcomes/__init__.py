"""The definition of success that all waiting commands and their previews share.

- `goals`: the states that a command can request
- `service_states`: where each resource runs in one CIB, and which resources are down
- `outage_causes`: whether an outage was requested or caused by a failure
- `verdict`: the comparison of two states with the goals (pure)
- `watching`: waiting for the verdict on a live cluster
- `prediction`: the simulated effects of a change
- `service_steps`, `preview_lines`: those effects by service, and as the lines of a preview
"""
