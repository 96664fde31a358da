"""The logic behind the web console, the REST API and the full-screen `crm_mon`.

- `drafts`, `history`, `what_if`: configuration editing, the cluster's history, and simulation.
- `view_models`: the plain values from which screens, pages and JSON responses are built.
- `actions`: the preview, confirmation and execution of a user's action.
- `cluster_snapshot`: a snapshot of the cluster, with its status, findings and placement explanations.
- `cib_source`, `cluster_subscription`: sources of the CIB, namely files, reports and the running cluster.
- `health_assessment`: the interface of the health checks, which the front end supplies.
- `page_render_thread`: the worker thread that reads the CIB and builds the view models.
"""
