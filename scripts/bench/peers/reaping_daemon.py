"""PySpark's daemon, which forks the Python workers, changed so that it waits for those that exit.

The original ignores SIGCHLD. The kernel then discards the processor time of an exited worker instead of adding it to
its parent's, where the benchmark reads it.
"""

import contextlib
import os

from pyspark import daemon


def reap(*_):
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


assert hasattr(daemon, "SIG_IGN"), "this PySpark handles SIGCHLD in another way"
daemon.SIG_IGN = reap
daemon.manager()
