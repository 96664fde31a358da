"""The ledger of resources that may be active, and the gate that checks it. See docs/design/claims.md."""
