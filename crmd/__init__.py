"""The cluster controller. Every node runs one to replicate the CIB, and the elected DC also directs the cluster.

`controller.Controller` is the core, which receives events and returns effects. It consists of `local_member`, which
always exists, and `dc_term`, which exists while this node is DC. Both are made of components that can be tested alone.
A component puts its effects into an `outbox`, and the controller passes them to another component or to the I/O shell.

Where events are handled:

- Membership change: `crmd.local_member`, `crmd.member.membership`, then `crmd.dc.node_states`
- DC election: `crmd.member.election`, `crmd.member.dc_acceptance`
- Start or end of a DC's term: `crmd.dc_term`
- Actions of a transition: `crmd.dc.action_execution`, `crmd.dc.fencing_requests`
- Action requests and their results: `crmd.member.local_executor`, then `crmd.dc.results`
- Remote node connections: `crmd.member.remote_connections`, then `crmd.dc.remote` and `crmd.dc.remote_lifecycle`
- Client requests: `crmd.serving.requests`, and `crmd.dc.client_requests` if they need the DC
- Private attributes: `crmd.serving.private_attribute_requests`, `crmd.dc.private_attribute_updates`,
  `crmd.member.private_attributes`
- CIB changes: `crmd.local_cib_replica`
- Abandoned live drills: `crmd.dc.abandoned_drills`
- Node shutdown: `crmd.node_shutdown`, `crmd.member.local_resource_stop`
- Timers: `crmd.timers`

Subpackages, lowest layer first:

- `crmd.alerts`: runs alert agents
- `crmd.incidents`: records failures and downtime
- `crmd.recorded`: reads and writes the controller's records in the CIB
- `crmd.claims`: the ledger of resources that may be active
- `crmd.remote_access`: remote administration over TLS
- `crmd.secret_sync`: stores and transfers resource secrets
- `crmd.member`: the components that run on every member
- `crmd.dc`: the components that run only on the DC
- `crmd.classic_import`: imports ha.cf and haresources
- `crmd.serving`: the client API server
- `crmd.daemon`: the I/O shell

`messages` and `client` define the client API. `peer_messages` defines the protocol between controllers.
"""
