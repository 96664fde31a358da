"""The web console and its REST API. They build on `manage.frontend`.

- `privileged`: the root process, which authenticates users and opens controller connections for them.
- `service`, `loopback_server`: the unprivileged web server of a node, and the single-user server for a file or report.
- `web`: HTTP routes, templates and the event stream.
- `view_models`: the view models of the pages that `crm_mon` does not have.
- `metrics`: the Prometheus exporter.
- `background_computations`, `forked_worker`: run previews and simulations in a child process.

The console and the shell do not import each other, so no other process loads an HTTP server.
"""
