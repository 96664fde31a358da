"""The definition of success that all waiting commands and their previews share.

- `goals`: the states that a command can request
- `service_states`: where each resource runs in one CIB, and which resources are down
- `outage_causes`: whether an outage was requested or caused by a failure
- `verdict`: the comparison of two states with the goals (pure)
- `watching`: waiting for the verdict on a live cluster
- `prediction`: the verdict and the interruptions that a simulation gives
"""
