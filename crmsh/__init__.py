"""The crm shell and the command line tools: what reads arguments and prints. The work is `manage`'s and `host`'s.

caller          what a command has from whoever calls it: arguments, environment, streams, preferences
tools           one module for each command line tool
warm            processes that have the tools in memory
help            the pages of `crm help` that no table of commands gives
levels, shell   the commands of `crm`; its prompt and completion
"""
