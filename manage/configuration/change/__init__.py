"""The one operation that changes the configuration. The shell, the tools and the console only present it.

- `operation`: merges, reviews and commits a change
- `review`: the problems, removals and predicted effects of a change
- `instance_layout`, `removals`: the active resources that a change removes
- `caused_fencing`: the nodes that a change would get fenced
- `connection_prerequisites`: the resources that a remote connection depends on
- `ticket_risks`: the time limits of booth's tickets
- `mistyped_settings`: misspelt names and truncated durations
- `single_value`: the verdict on a command that sets one value
- `stopping`: stops those resources under the old configuration
- `raw_requests`: the same stop for the requests of `cibadmin` and `crm_shadow`
- `writing`: the patch. Only `operation` may import this module.
"""
