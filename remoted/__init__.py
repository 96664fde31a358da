"""The daemon of a machine that only runs services: it has an executor, no vote, and no copy of the configuration.

It stands where the messaging layer and the controller stand on a member. Members come to it over links
(`crmd.remote_messages`), and one of them is its owner.

- the core: `machine` over `events`, with `ownership` (who may be the owner) and `lease`
- the shell: `daemon`, with `listener` (the port), `executor_process`, `lease_file`, `tool_relay` (`crmd.socket`), and
  `brought_secrets` over `secret_needs`
"""
