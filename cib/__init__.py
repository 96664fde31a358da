"""The Cluster Information Base (CIB): an XML document with versions, patches, validation, storage and replication.

The top-level modules (right column) are the entry points for other packages. The subpackages implement them, and are
listed from the lowest layer to the highest. A layer never imports a higher one.

    values        parsing of scores, durations, dates, rules and patterns
    catalogue     definitions of all options and meta attributes
    tree          the XML tree; the only layer that imports lxml               `document`
    patches       differences between versions                                 `patchset`
    typed         typed views and request builders for daemons and tools       `configuration`, `status`,
    `property_requests` validation    schema validation and its error messages                     `schema` upgrade
    conversion to newer schema versions checking      semantic checks of a valid configuration
    `checks` access        access control lists (ACLs) editing       the create, modify, replace and delete operations
    `operations` replication   synchronisation of the nodes' copies                         `replica`,
    `replica_messages` disk          files on disk                                                `store`
"""
