"""Checks that the Ansible collection is complete, and from the same source as the Python package."""

from __future__ import annotations

import tomllib
from importlib import metadata
from pathlib import Path

PACKAGES = ("primacy", "failover_agent", "primacy_base")
ALREADY_COMPARED = "_PRIMACY_VERSIONS_COMPARED"  # `primacy` sets this for the Ansible that it starts
# Links to directories. ansible-galaxy drops them when it installs from a relative path, and reports success.
LINKS = ("playbooks/internal/group_vars", "plugins/module_utils/primacy_base", "roles/file_set/library")


def incompleteness(collection: Path) -> str:
    """Return an error if an installed collection lacks a directory that its playbooks need, or else ""."""
    missing = [link for link in LINKS if not (collection / link).is_dir()]
    if not missing or not (collection / "MANIFEST.json").is_file():
        return ""
    return (
        f"CollectionIncomplete: the collection primacy.primacy in {collection} lacks {', '.join(missing)},"
        " so no playbook can run. HINT: install it from a URL, a tarball or an absolute path:"
        ' ansible-galaxy collection install --no-deps --force "$(realpath CHECKOUT)"'
    )


def mismatch(site_packages: Path, collection: Path) -> str:
    """Return a warning if the package in `site_packages` is not the collection's, and otherwise "".

    The sources are compared, because all commits between two releases have the same version number.
    """
    collection_source = collection / "src"
    if site_packages.resolve() == collection_source.resolve():
        return ""
    if _sources(site_packages) == _sources(collection_source):
        return ""

    package = f"{_package_version(site_packages)}, in {site_packages}"
    installed = f"{_collection_version(collection)}, in {collection}"
    return (
        f"CollectionDiffers: the Python package primacy ({package}) and the collection primacy.primacy"
        f" ({installed}) come from different commits. The collection decides what the hosts get."
        " HINT: install both from one commit:"
        " pip install --force-reinstall 'primacy[controller] @ URL@COMMIT'"
        " && ansible-galaxy collection install --no-deps --force URL,COMMIT"
    )


def _sources(directory: Path) -> dict[Path, bytes]:
    files = [file for package in PACKAGES for file in (directory / package).rglob("*.py")]
    return {file.relative_to(directory): file.read_bytes() for file in files}


def _package_version(site_packages: Path) -> str:
    installed = metadata.distributions(name="primacy", path=[str(site_packages)])
    return next((distribution.version for distribution in installed), "unknown version")


def _collection_version(collection: Path) -> str:
    try:
        project = tomllib.loads((collection / "pyproject.toml").read_text("utf-8"))
    except (OSError, tomllib.TOMLDecodeError):
        return "unknown version"
    return str(project["project"]["version"])
