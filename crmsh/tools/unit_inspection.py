"""The process that describes systemd units for the `service` wizard. Its input and output are JSON."""

from crmsh.tools.json_queries import answer_query
from manage.resources.service_files.new_units import describe_units
from manage.wizards.unit_reports import UnitQuery

if __name__ == "__main__":
    answer_query(UnitQuery, "question about units", describe_units)
