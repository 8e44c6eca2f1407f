"""Turn a cluster node into a standalone server under an ordinary systemd unit. Prints {"changed": […]}.

Usage: plain_server.py JSON. Every step is idempotent, so the next run completes an interrupted one. Our files
are removed last, because they show that work remains. Only `_let_it_be_primary` lets a server start
read-write, and it is requested only after the lease has been deleted.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

SYSTEMD = Path("/etc/systemd/system")
UNIT = SYSTEMD / "primacy-postgresql.service"
VIP_UNIT = SYSTEMD / "primacy-vip.service"
BACKUP_PROGRAM = Path("/usr/local/bin/primacy-backup")
BACKUP_UNIT = SYSTEMD / "primacy-backup.service"
BACKUP_TIMER = SYSTEMD / "primacy-backup.timer"
AGENT_CONFIG = Path("/etc/primacy/postgresql/agent.conf")
OUR_TIMERS = (
    "failover-backup.timer",
    "failover-backup-ledger.timer",
    "failover-schedule.timer",
    "failover-rotation.timer",
    "failover-storage.timer",
    "failover-verify.timer",
)
AGENT_VENV = Path("/opt/failover-agent/current/venv")
AWS_S3 = Path("/usr/local/lib/primacy-aws-s3")
IAM_VERIFIER = "failover-iam-login.service"
SERVICES = ("failover-monitor.service", "failover-drain.service", "failover-migration.service", IAM_VERIFIER)
OURS = (
    SYSTEMD / "failover-gate.service",
    SYSTEMD / "failover-drain.service",
    Path("/usr/local/bin/failover-agent"),
    Path("/usr/local/bin/failover-archive"),
    Path("/usr/local/bin/failover-backup"),
    Path("/usr/local/bin/failover-restore"),
    Path("/usr/local/bin/failoverctl"),
    Path("/usr/local/share/bash-completion/completions/failoverctl"),
    Path("/opt/failover-agent"),
    Path("/etc/failover-agent"),
    Path("/etc/primacy/secrets"),
    Path("/etc/primacy/backup.json"),
    Path("/var/lib/failover-agent"),
    Path("/run/failover-agent"),
    Path("/etc/failover-monitor"),
    Path("/var/lib/failover-monitor"),
    Path("/var/lib/failover-monitor.started-with"),
    Path("/etc/failover-iam-login.json"),
    Path("/var/lib/failover-iam-login"),
    Path("/var/lib/failover-iam-login.started-with"),
    Path("/var/lib/private/failover-iam-login"),
    SYSTEMD / IAM_VERIFIER,
    SYSTEMD / "failover-monitor.service",
    SYSTEMD / "failover-migration.service",
    SYSTEMD / "failover-schedule.service",
    SYSTEMD / "failover-schedule.service.d",
    SYSTEMD / "failover-verify.service",
    SYSTEMD / "failover-rotation.service",
    Path("/etc/primacy/rotation.json"),
    Path("/var/lib/primacy-rotation"),
    SYSTEMD / "failover-storage.service",
    SYSTEMD / "failover-storage-boot.service",
    SYSTEMD / "local-fs.target.wants/failover-storage-boot.service",
    Path("/etc/primacy/storage.json"),
    Path("/var/lib/primacy-storage"),
    SYSTEMD / "failover-agent.service",
    SYSTEMD / "failover-backup.service",
    SYSTEMD / "failover-backup-ledger.service",
    *(SYSTEMD / timer for timer in OUR_TIMERS),
)
TABLES = (("inet", "failover_gate"), ("ip", "primacy_sessions"), ("ip", "primacy_clients"))
ALTER_SYSTEM_SETTLED_SINCE = 17  # older servers refuse to start with `allow_alter_system`
INTERFACE = "primacy-vip"
NOBODYS = "# Left by playbooks/remove.yml; yours to change.\n"


class Steps:
    def __init__(self, wish: dict[str, Any]) -> None:
        self.wish = wish
        self.changed: list[str] = []
        self.primary = wish["role"] == "primary"
        self.runs = self.primary or wish["standbys"] == "stream"

    def do(self) -> None:
        self._delete_our_tables()
        self._write(AGENT_CONFIG, self._settings(), like=AGENT_CONFIG.parent / "postgresql.conf")
        self._write(UNIT, plain_unit(UNIT.read_text()))
        self._signal()
        self._run("systemctl", "daemon-reload")
        self._addresses()
        self._server()
        self._backups()
        self._keep_aws_s3()
        self._remove_what_is_ours()
        self._run("systemctl", "daemon-reload")

    def _delete_our_tables(self) -> None:
        for family, name in TABLES:
            if self._ok("nft", "list", "table", family, name):
                self._run("nft", "delete", "table", family, name)
                self.changed.append(f"the nftables table {name} is gone")

    def _settings(self) -> str:
        """Return the settings that replace the agent's. A standby keeps its current upstream."""
        follows = ""
        if not self.primary:
            told = re.search(r"^primary_conninfo = .*$", AGENT_CONFIG.read_text(), re.MULTILINE)
            follows = told[0] + "\n" if told else ""
            if self.wish["whole"]:  # the primary's gate is removed too, and with it the replication port
                follows = follows.replace(
                    f"port={self.wish['replication_port']} ", f"port={self.wish['port']} "
                )
        own = "synchronous_standby_names = ''\nrestart_after_crash = on\n"
        if int((Path(self.wish["data_dir"]) / "PG_VERSION").read_text()) >= ALTER_SYSTEM_SETTLED_SINCE:
            own += "allow_alter_system = on\n"
        for name, command in self._archive().items():
            text = command.strip().replace("\\", "\\\\").replace("'", "''").replace("\n", "\\n")
            own += f"{name} = '{text}'\n"
        return NOBODYS + follows + "recovery_target_timeline = 'latest'\n" + own

    def _archive(self) -> dict[str, str]:
        """Return the archive settings without the agent's wrapper.

        If archiving stops, `archive_mode = off` takes effect only at the next start. Until then a no-op
        command keeps WAL from filling the disk.
        """
        commands: dict[str, str] = self.wish["archive"]
        if commands.get("archive_command", "").strip():
            return commands
        return {**commands, "archive_mode": "off", "archive_command": "true"}

    def _signal(self) -> None:
        signal = Path(self.wish["data_dir"]) / "standby.signal"
        if self.primary and signal.exists():
            self._let_it_be_primary(signal)
        elif not self.primary and not signal.exists():
            owner = signal.parent.stat()
            signal.touch(mode=0o600)
            os.chown(signal, owner.st_uid, owner.st_gid)
            _sync(signal.parent)
            self.changed.append("standby.signal is back")

    def _let_it_be_primary(self, signal: Path) -> None:
        """Remove standby.signal, so that the server starts as a primary from now on."""
        signal.unlink()
        _sync(signal.parent)
        self.changed.append("standby.signal is gone")

    def _keep_aws_s3(self) -> None:
        """Leave the agent's libraries to the extension aws_s3."""
        if AWS_S3.exists() and AGENT_VENV.exists():
            shutil.rmtree(AWS_S3 / "venv", ignore_errors=True)
            shutil.copytree(AGENT_VENV, AWS_S3 / "venv", symlinks=True)
            AGENT_VENV.parent.unlink()  # so that no later run copies a half-deleted release

    def _remove_what_is_ours(self) -> None:
        for unit in ("failover-agent.service", "failover-gate.service"):
            if (SYSTEMD / unit).exists():
                self._run("systemctl", "disable", unit)
        for unit in (*OUR_TIMERS, *SERVICES):
            if (SYSTEMD / unit).exists():
                self._run("systemctl", "disable", "--now", unit)
        for path in OURS:
            if path.is_symlink() or path.is_file():
                path.unlink()
            elif path.is_dir():
                shutil.rmtree(path)
            else:
                continue
            self.changed.append(f"{path} is gone")

    def _addresses(self) -> None:
        keep = self.primary and self.wish["vip"] == "keep"
        if keep:
            self._write(VIP_UNIT, vip_unit(self.wish["vips"]))
            self._run("systemctl", "daemon-reload")
            self._enable(VIP_UNIT.name)
            return
        if VIP_UNIT.exists():
            self._run("systemctl", "disable", "--now", VIP_UNIT.name)
            VIP_UNIT.unlink()
            self.changed.append(f"{VIP_UNIT} is gone")
        for vip in self.wish["vips"]:
            for device in (INTERFACE, "lo"):
                if self._ok("ip", "address", "del", f"{vip}/32", "dev", device):
                    self.changed.append(f"{vip} is off {device}")

    def _server(self) -> None:
        if self.runs:
            if self._ok("systemctl", "--quiet", "is-active", UNIT.name):
                self._run("systemctl", "reload", UNIT.name)
            self._enable(UNIT.name)
            return
        for verb, question in (("disable", "is-enabled"), ("stop", "is-active")):
            if self._ok("systemctl", "--quiet", question, UNIT.name):
                self._run("systemctl", verb, UNIT.name)
                self.changed.append(f"{UNIT.name}: {verb}")

    def _backups(self) -> None:
        """Keep backups running if they were enabled, also on standbys, which may be promoted manually."""
        ours = SYSTEMD / "failover-backup.service"
        if not self.wish["backup"] or not self._ok("systemctl", "--quiet", "is-enabled", OUR_TIMERS[0]):
            return
        self._write(BACKUP_PROGRAM, backup_program(**self.wish["backup"]))
        BACKUP_PROGRAM.chmod(0o755)
        self._write(BACKUP_UNIT, backup_unit(ours.read_text()))
        self._write(BACKUP_TIMER, backup_timer(self.wish["backup"]["window"]))
        self._run("systemctl", "daemon-reload")
        self._enable(BACKUP_TIMER.name)

    def _enable(self, unit: str) -> None:
        for verb, question in (("enable", "is-enabled"), ("start", "is-active")):
            if not self._ok("systemctl", "--quiet", question, unit):
                self._run("systemctl", verb, unit)
                self.changed.append(f"{unit}: {verb}")

    def _write(self, path: Path, text: str, like: Path | None = None) -> None:
        if path.exists() and path.read_text() == text:
            return
        new = path.with_name(f".{path.name}.new")
        new.write_text(text)
        pattern = like.stat() if like else None
        if pattern:
            os.chown(new, pattern.st_uid, pattern.st_gid)
            new.chmod(pattern.st_mode & 0o777)
        with new.open() as file:
            os.fsync(file.fileno())
        new.replace(path)
        _sync(path.parent)
        self.changed.append(f"{path} is written")

    def _ok(self, *argv: str) -> bool:
        return subprocess.run(argv, capture_output=True).returncode == 0

    def _run(self, *argv: str) -> None:
        done = subprocess.run(argv, capture_output=True, text=True)
        if done.returncode:
            raise SystemExit(f"{' '.join(argv)}: {done.stderr.strip() or done.returncode}")


def plain_unit(text: str) -> str:
    """Rewrite PostgreSQL's unit to start at boot, without the gate or the agent's permission."""
    for line in (
        r"# The gate is shut[^\n]*",
        r"Requires=failover-gate\.service",
        r"# The agent leaves[^\n]*",
        r"# `\+`: [^\n]*",
    ):
        text = re.sub(rf"^{line}\n", "", text, flags=re.MULTILINE)
    text = re.sub(r"^ExecCondition=.*\n", "", text, flags=re.MULTILINE)
    text = text.replace("After=failover-gate.service network.target", "After=network.target")
    text = text.replace("started and stopped by the failover agent alone", "once of a Primacy cluster")
    text = re.sub(r"^Restart=no$", "Restart=on-failure", text, flags=re.MULTILINE)
    return text if "[Install]" in text else text.rstrip("\n") + "\n\n[Install]\nWantedBy=multi-user.target\n"


def backup_program(stanza: str, port: int, options: str, **_: str) -> str:
    """Return the backup script. A full backup's label is its start time, which gives its age."""
    return f"""\
#!/bin/sh
{NOBODYS}# Backs this server up where it is primary: all of it once a week, else what has changed.
export PGOPTIONS={shlex.quote(options)}
recovers=$(psql -h /run/postgresql -p {port} -d postgres -XAtqc 'select pg_is_in_recovery()') || exit 1
[ "$recovers" = f ] || exit 0
full=$(pgbackrest --filter='^[0-9]{{8}}-[0-9]{{6}}F$' --sort=desc repo-ls backup/{stanza} | head -n 1)
if [ -n "$full" ] && [ "$full" \\> "$(date -d '162 hours ago' +%Y%m%d-%H%M%SF)" ]; then
    pgbackrest --stanza={stanza} --type=incr backup && exit
    echo 'a full backup instead, because that one failed'
fi
exec pgbackrest --stanza={stanza} --type=full backup
"""


def backup_unit(text: str) -> str:
    """Rewrite the `failover-backup` unit to run without the agent, keeping its resource limits."""
    for name, value in (
        ("Description", "Backup of PostgreSQL to S3"),
        ("ConditionPathExists", str(BACKUP_PROGRAM)),
        ("ExecStart", str(BACKUP_PROGRAM)),
    ):
        text = re.sub(rf"^{name}=.*$", f"{name}={value}", text, flags=re.MULTILINE)
    return re.sub(r"^# The agent's release.*\n", "", text, flags=re.MULTILINE)


def backup_timer(window: str) -> str:
    """Return the timer for a UTC `window` such as 02:00-04:00; if that is empty, for every six hours."""
    begins = window.split("-")[0] or "00/6:00"
    return (
        f"{NOBODYS}[Unit]\nDescription=Backs PostgreSQL up to S3\n\n"
        f"[Timer]\nOnCalendar=*-*-* {begins}:00 UTC\nRandomizedDelaySec=5min\n\n"
        "[Install]\nWantedBy=timers.target\n"
    )


def vip_unit(vips: list[str]) -> str:
    """Return a unit that binds the virtual IPs as the agent did: to a dummy interface, or else to lo."""
    add = "; ".join(
        f"ip address replace {vip}/32 dev {INTERFACE} 2>/dev/null || ip address replace {vip}/32 dev lo"
        for vip in vips
    )
    make = f"ip link add {INTERFACE} type dummy 2>/dev/null; ip link set {INTERFACE} up 2>/dev/null"
    return (
        "[Unit]\nDescription=The addresses that clients use\nBefore=primacy-postgresql.service\n\n"
        f"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c '{make}; {add}'\n\n"
        "[Install]\nWantedBy=multi-user.target\n"
    )


def _sync(directory: Path) -> None:
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


if __name__ == "__main__":
    steps = Steps(json.loads(sys.argv[1]))
    steps.do()
    print(json.dumps({"changed": steps.changed}))
