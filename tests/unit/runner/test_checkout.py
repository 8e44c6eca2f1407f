"""A tree is the content of a checkout's files, and a change is whatever differs from a commit."""

import subprocess

import pytest
from tests.runner import checkout

pytestmark = pytest.mark.needs("git")


def git(place, *words):
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
    subprocess.run(("git", *author, *words), cwd=place, check=True, capture_output=True)


def commit(place):
    git(place, "add", "--all")
    git(place, "commit", "--allow-empty", "--message", "All")


@pytest.fixture
def clone(tmp_path):
    (origin := tmp_path / "origin").mkdir()
    git(origin, "init")
    (origin / ".gitignore").write_text("ignored\n")
    (origin / "old").write_text("text")
    commit(origin)
    git(tmp_path, "clone", "origin", "clone")
    return tmp_path / "clone"


@pytest.mark.parametrize("is_committed", [False, True])
@pytest.mark.parametrize(
    ("change", "changed"),
    [
        (lambda root: (root / "old").write_text("other"), ["old"]),
        (lambda root: (root / "old").chmod(0o755), ["old"]),
        (lambda root: (root / "old").unlink(), ["old"]),
        (lambda root: (root / "old").rename(root / "größe neu"), ["größe neu", "old"]),
        (lambda root: (root / "link").symlink_to("nowhere"), ["link"]),
        (lambda root: (root / "old").touch(), []),
        (lambda root: (root / "ignored").write_text("text"), []),
    ],
)
def test_an_edit_changes_the_tree_and_is_found_committed_or_not(clone, change, changed, is_committed):
    before = checkout.tree(clone)

    change(clone)
    if is_committed:
        commit(clone)

    assert checkout.changed_since(checkout.last_pushed(clone), clone) == changed
    assert (checkout.tree(clone) != before) == bool(changed)


def test_every_clone_of_a_commit_is_the_same_tree(clone):
    assert checkout.tree(clone) == checkout.tree(clone.with_name("origin"))


def test_the_commits_of_a_branch_without_an_upstream_count_as_changes(clone):
    git(clone, "checkout", "-b", "topic")
    (clone / "old").write_text("other")
    commit(clone)

    assert checkout.changed_since(checkout.last_pushed(clone), clone) == ["old"]


@pytest.mark.parametrize("name", ["no-such-branch", "old"])
def test_a_name_that_is_no_commit_is_refused(clone, name):
    with pytest.raises(checkout.GitFailed):
        checkout.changed_since(name, clone)


def test_a_copy_that_another_repository_ignores_has_no_tree(clone):
    (clone / "ignored").mkdir()
    (clone / "ignored/file").write_text("text")

    with pytest.raises(checkout.GitFailed):
        checkout.tree(clone / "ignored")
