"""`primacy completion`: prints the script for a shell."""

from __future__ import annotations

import click
from click.shell_completion import get_completion_class


@click.command()
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"], case_sensitive=False))
@click.pass_context
def completion(context: click.Context, shell: str) -> None:
    """Print the script that completes the commands of `primacy`.

    Add `eval "$(primacy completion bash)"` to your shell's startup file.
    """
    completer = get_completion_class(shell)
    assert completer is not None
    click.echo(completer(context.find_root().command, {}, "primacy", "_PRIMACY_COMPLETE").source())
