"""An Ansible module that runs `crm --json` and passes on its result, diff and messages."""

import json

from ansible.module_utils.basic import AnsibleModule

DOCUMENTATION = """
module: pacekeeper_crm
short_description: Run a Pacekeeper crm command
description: Runs a command with C(crm --json), and returns the JSON object as C(output).
options:
  command:
    description: The arguments of crm.
    type: list
    elements: str
    required: true
  check_command:
    description: The arguments in check mode. Without them, check mode runs nothing and reports a change.
    type: list
    elements: str
  stdin:
    description: The command's standard input, which is never logged.
    type: str
"""


def main() -> None:
    """Run the command, and exit with Ansible's result."""
    module = AnsibleModule(
        argument_spec={
            "command": {"type": "list", "elements": "str", "required": True},
            "check_command": {"type": "list", "elements": "str"},
            "stdin": {"type": "str", "no_log": True},
        },
        supports_check_mode=True,
    )
    arguments = module.params["check_command" if module.check_mode else "command"]
    if arguments is None:
        module.exit_json(changed=True, output={})
    command = [module.get_bin_path("pacekeeper", required=True), "crm", "--json", *arguments]
    code, stdout, stderr = module.run_command(command, data=module.params["stdin"] or "\n", expand_user_and_vars=False)
    try:
        output = json.loads(stdout)
    except ValueError:
        module.fail_json(msg=f"crm printed no JSON and exited with status {code}: {stderr}")
    errors = []
    for message in output["messages"]:
        text = "\n".join([message["text"], *message["details"]])
        if message["level"] == "warning":
            module.warn(text)
        elif message["level"] == "error":
            errors.append(text)
    remains_applied = output.get("applied", False) and not output["rolled_back"]
    result = {"changed": output.get("result") == "changed" or remains_applied, "output": output}
    if output.get("diff"):
        actions = [f"# {action['text']}\n" for action in output["actions"]]
        result["diff"] = {"prepared": "".join([output["diff"], *actions])}
    if code:
        module.fail_json(msg="\n".join(errors) or stderr, **result)
    module.exit_json(**result)


if __name__ == "__main__":
    main()
