"""`./run soak`: a database under random faults, for as long as one likes; every acknowledged row is counted.

- `__main__`: the command line
- `site`: the cluster: PostgreSQL on a shared disk behind an address, nodes that boot by themselves
- `rounds`: what goes wrong in a round, by seed
- `combined`, `combined_rounds`: the same with a remote node, a promotable bundle and a migrating guest
- `ledger`: the client of the bundle and the guest
- `soak`: round after round, with what has to hold after each
- `report`: what came of it, for people and as JSON
- `client`: writes numbered rows through the address and notes what was acknowledged
- `postgres`: the little of PostgreSQL's protocol that this takes
"""
