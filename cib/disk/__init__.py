"""The CIB's files on disk and their recovery at startup. All writes go through `cib.store`."""
