"""Roles install each file after its directory, with the mode that its content needs."""

from tests.unit.roles.programs import ROLES

from primacy_base.inventory.file_entries import aws_s3_entries, private_entries

SOURCE = ROLES / "postgresql/files/aws_s3"


def test_aws_s3_is_installed_with_its_scripts_its_command_and_its_settings() -> None:
    program = {"path": "/lib/s3/transfer.py", "content": "pass\n"}

    entries = aws_s3_entries(
        str(SOURCE), program_dir="/lib/s3", program=[program], share_dir="/share", settings="{}"
    )

    by_path = {entry["path"]: entry for entry in entries}
    assert entries.index(by_path["/lib/s3"]) < entries.index(program)
    assert by_path["/usr/local/bin/primacy-aws-s3"]["mode"] == "0755"
    assert by_path["/etc/primacy/aws_s3.json"]["content"] == "{}"
    for name in ("aws_s3.control", "aws_commons.control", "aws_s3--next--1.2.sql"):
        assert by_path[f"/share/extension/{name}"]["content"] == (SOURCE / name).read_text()


def test_private_files_are_readable_only_by_their_group() -> None:
    assert private_entries({"/a": {"key": "secret"}, "/b": {}}, "prometheus") == [
        {"path": "/a", "state": "directory"},
        {"path": "/b", "state": "directory"},
        {"path": "/a/key", "content": "secret", "group": "prometheus", "mode": "0640"},
    ]
