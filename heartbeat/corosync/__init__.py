"""The second engine: views, quorum and messages above a Corosync that runs beside it (docs/design/corosync.md)."""
