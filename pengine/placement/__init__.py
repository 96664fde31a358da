"""The second scheduler stage: convert constraints to scores, and assign each resource a node and a role."""
