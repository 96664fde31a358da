"""Help texts, the installed manual and the search used by `crm help`. `texts` describes the file layout."""
