"""The web console, its REST API, and the full-screen display of `crm_mon`.

- `privileged`: the root process, which authenticates users and opens controller connections for them.
- `service`, `loopback_server`: the unprivileged web server of a node, and the single-user server for a file or report.
- `web`: HTTP routes, templates and the event stream.
- `terminal`: the full-screen `crm_mon`.
- `console.view_models`: the view models from which pages and JSON responses are built.
- `actions`, `drafts`, `history`, `what_if`: cluster actions, configuration editing, history and simulation.
- `console.cluster_snapshot`: a snapshot of the cluster, with its status, findings and placement explanations.
- `cib_source`, `cluster_subscription`: sources of the CIB, namely files, reports and the running cluster.
- `page_render_thread`: the worker thread that reads the CIB and renders pages.

The console uses the management library but not the shell or the tools. `crm_mon` imports only `terminal`, so no
other process loads an HTTP server.
"""
