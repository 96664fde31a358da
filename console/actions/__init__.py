"""What can be done from a page, always in the same steps: what it would lead to is shown, agreed to, and followed.

| module | what |
|---|---|
| `orders` | what there is to be done, the line of the shell for it, and its doing |
| `preview` | what an order would lead to, found out on a copy |
| `controller_check` | the controller's verdict on the writes of a preview |
| `dry_run`, `without_status` | backends: a copy in memory, and any other one for changes of the configuration alone |
| `confirmation` | the signed proof of what somebody was shown |
| `order_queue` | orders that were given, what came of them, and taking them back |

All of it works on a `manage.backend.Backend`: a file, or the cluster as the one who gives the order may change it.
"""
