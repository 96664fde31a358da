"""Lists earlier versions of the configuration, undoes recorded changes, and reads live edits of cib.xml."""
