"""What `crm help` and the manual pages have to read besides the tables of commands; `texts` says how it is kept."""
