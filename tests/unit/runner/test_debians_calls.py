"""Every program of the venv has the system calls of Debian's Python."""

import signal
import subprocess
import sys

from tests.runner.features import ROOT


def test_a_release_whose_source_hides_ours_can_signal_a_process(tmp_path):
    (tmp_path / "ec2_lab").mkdir()
    (tmp_path / "ec2_lab/__init__.py").touch()
    program = (
        "import debians_calls, os, signal; debians_calls.add();"
        "signal.pidfd_send_signal(os.pidfd_open(os.getpid()), signal.SIGTERM)"
    )

    done = subprocess.run((sys.executable, "-c", program), cwd=tmp_path, env={"PYTHONPATH": ROOT / "tools"})

    assert done.returncode == -signal.SIGTERM
