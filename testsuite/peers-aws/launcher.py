"""Runs AWS' command line once for each line of input, and prints its exit code.

Most of the time of a command goes into importing modules. So they are imported once, and each command is a fork.
"""

import gc
import json
import os
import runpy
import signal
import sys

import awscli.clidriver
import awscli.handlers

gc.disable()
for line in sys.stdin:
    call = json.loads(line)
    if os.fork() == 0:
        signal.alarm(300)
        os.environ.update(setting.split("=", 1) for setting in call["env"])
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        for number, name in (1, "stdout"), (2, "stderr"):
            os.dup2(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), number)
        sys.argv = call["args"]
        runpy.run_path(sys.argv[0], run_name="__main__")
        sys.exit()
    print(os.waitstatus_to_exitcode(os.wait()[1]), flush=True)
