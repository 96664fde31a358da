"""Runs the administrator's alert agents when cluster events occur.

- `crmd.alerts.events`: the alert events, with Pacemaker's names and values
- `crmd.alerts.event_detection`: derives alert events from the controller's events and effects
- `crmd.alerts.configuration`: the configured agents, recipients and filters
- `crmd.alerts.environment`: an agent's environment variables
- `crmd.alerts.dispatcher`: queues agent runs for the worker process
- `crmd.alerts.worker`: the worker process
- `crmd.alerts.agent_runner`: runs one agent with a timeout

Alerts never influence the cluster, and the controller never waits for them.
"""
