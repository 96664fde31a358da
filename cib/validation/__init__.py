"""Schema validation of CIB documents, with errors that give the location and the reason."""
