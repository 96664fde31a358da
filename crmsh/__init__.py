"""The crm shell and the command-line tools. They parse arguments and print; `manage` does the work.

- `crmsh.invocation`: a command's arguments, environment, standard streams and preferences.
- `tools`: one module for each command-line tool.
- `full_screen`: the full-screen display of `crm_mon`.
- `warm`: pre-forked processes that keep the tools loaded.
- `help`: the texts and the search of `crm help`.
- `levels`: the commands of `crm`.
- `shell`: the entry point, prompt and completion of `crm`.
"""
