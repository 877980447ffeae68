"""Injects faults into three broker processes under transactional load, and checks the history and the replicas.

ROUNDS=200, the default, means 100 leader kills, 50 pauses, 50 network partitions, 20 rolling restarts, 10 disk wipes,
20 restores of a backup and 20 full disks. SEED selects their order. The scenario has its own network and mount
namespaces, so it needs root or unprivileged user namespaces.
"""

import os
import subprocess
import sys

from system.support.commands import DIE_WITH_PARENT
from system.support.files import SYSTEM


def test_faults_under_load():
    namespaces = ["--net", "--mount"] + ([] if os.geteuid() == 0 else ["--user", "--map-root-user"])
    scenario = [sys.executable, "-m", "system.cluster.faults.scenario"]
    # The scenario writes its progress to the terminal, and ends itself if it hangs.
    assert subprocess.call([*DIE_WITH_PARENT, "unshare", *namespaces, *scenario], cwd=SYSTEM.parent) == 0
