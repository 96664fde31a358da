"""Rehearsing a loss before it happens, on paper: the cluster is never touched.

| module | what |
|---|---|
| `rehearsal` | what the policy engine decides when nodes are lost, until it has nothing left to do |
| `evidence` | what it can't know: earlier starts, answers of devices, links, replicas |
| `votes` | whether those who are left have quorum |
| `durations` | how long it takes to notice a loss, to fence, and to start |
| `forecast` | all that together, a row for each loss, the worst first |
| `advice` | what to do about a row that is not well |
| `text` | that in words |
| `worsening` | what is worse than at the last nightly drill, and which change made it so |
| `random_drill`, `random_messages`, `random_text` | random faults in the simulator, which is a program of its own |
"""
