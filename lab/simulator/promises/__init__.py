"""The promises of the design, each checked at the step that could break it; kept apart from what causes the trouble.

The numbers are those of docs/design/simulator.md, "The promises".

- `broken`: how a broken promise ends a run
- `membership`: generations, votes and views (what 2 and 3 rest on)
- `resources`: 1, 5, 8, 16, and of 6 that each order is carried out once
- `orders`: 2
- `cib`: 3 and 4
- `rest`: 6 and 7, when the cluster says that nothing is left to do
- `fencing`: 9
- `beside`: 10
- `pair`: 11
- `private`: 12
- `executor`: 13
- `views`: 14
- `transitions`: 15
- `remotes`: 17
- `group`: 19
- `interruption`: 18 and 22
"""
