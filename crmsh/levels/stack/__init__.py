"""Commands that configure or replace the cluster stack."""
