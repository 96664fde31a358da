"""What went wrong and what came of it, as each node saw it: cause, what the cluster did, how long a service was away.

    records     an incident, and the accounts of several nodes as one
    facts       what happened, from what the controller hears and does
    chronicle   puts facts together; whether a service is served it takes from `pengine.explain.services`
    grouping    assigns steps and outages to incidents by their cause, which `pengine.causes` traces
    node_losses combines the loss of a node with its fencing
    wording     renders steps as text
    released    parses the steps that released versions recorded
    recorder    the pure core that decides when to query the scheduler's worker
    starts      where each primitive has come up, and how long that took
    last_drill  what the nightly drill has answered
    files       what a node keeps of them
    tracker     has the policy engine's process look, writes, and tells alerts of services

Nothing here decides about the cluster, and the controller waits for none of it.
"""
