"""Loads the Python of a guide word for word, without the statements that only demonstrate it.

As a program, it calls one function of a guide, and kills itself during one of its transactions:
guide_code.py PAGE ENDPOINTS TRANSACTIONS FUNCTION ARGUMENTS_AS_JSON
"""

import ast
import json
import os
import pathlib
import random
import re
import signal
import sys
import threading
import types

sys.path[:0] = [os.path.abspath("client/python/src"),
                os.path.abspath("tests/system/examples/stand_ins")]
import rasputin  # noqa: E402


def connect(endpoints):
    """The timeout outlasts any failover, so that no outcome is unknown."""
    return rasputin.Client(endpoints.split(","), timeout=120)


def _is_definition(statement):
    if isinstance(statement, ast.Assign):
        return ast.unparse(statement.targets[0]).isupper()
    return isinstance(statement, (ast.Import, ast.FunctionDef, ast.ClassDef))


def load(page, client):
    """Returns a module with the imports, constants, classes and functions of the page."""
    text = pathlib.Path("docs/guide", page).read_text("utf-8")
    tree = ast.parse("".join(re.findall(r"(?ms)^```python\n(.*?)^```$", text)))
    tree.body = list(filter(_is_definition, tree.body))
    module = types.ModuleType(page)
    module.client = client
    exec(compile(tree, page, "exec"), vars(module))
    return module


def _die():
    os.kill(os.getpid(), signal.SIGKILL)


class _DoomedClient:
    """Its process dies around the commit of its last transaction, which never returns."""

    def __init__(self, client, transactions):
        self._client, self._left = client, transactions

    def __getattr__(self, name):
        return getattr(self._client, name)

    def transaction(self, function):
        def last(transaction):
            function(transaction)
            threading.Timer(random.uniform(0, 0.01), _die).start()

        self._left -= 1
        if self._left > 0:
            return self._client.transaction(function)
        self._client.transaction(last)
        _die()


def run_job(job):
    """Does what the task of a job says."""
    if job["task"] == "kill":
        _die()
    if job["task"] == "fail" or job["task"].startswith("flaky") and job["attempts"] == 1:
        raise ValueError("it has failed")
    return job["task"]


def record_job(transaction, job, result):
    transaction.add(f"done/{result}", 1)


def main(page, endpoints, transactions, function, arguments):
    guide = load(page, _DoomedClient(connect(endpoints), int(transactions)))
    handlers = (run_job, record_job) if function == "serve" else ()
    getattr(guide, function)(*handlers, **json.loads(arguments))


if __name__ == "__main__":
    main(*sys.argv[1:])
