"""Filters for Kerberos, user name maps and LDAP. check_values.yml has validated their input."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible_collections.primacy.primacy.src.primacy_base.inventory import directory, directory_files


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "directory_file_problems": directory_files.problems,
            "hba_for_directory": directory.adapted_hba,
            "ident_lines": directory.ident_lines,
            "ldap_bind_files": directory.bind_files,
            "ldap_sync_settings": directory.sync_settings,
        }
