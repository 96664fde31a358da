"""The console's root process, which never communicates with a browser.

It authenticates users, signs sessions, and opens controller connections that are restricted to one user. It starts the
unprivileged web process (`console.service`), which does everything else. A compromised web process has only the
permissions of the users who are logged in.
"""
