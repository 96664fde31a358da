"""Sets up administrative access to a cluster from other machines.

- `remote_users`: the remote administration port, and the users' certificates and API tokens
- `web_console`: the console's service and certificate
"""
