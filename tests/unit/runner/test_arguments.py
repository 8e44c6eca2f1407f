"""What `./run test` passes on to pytest."""

import pytest
from tests.runner import __main__ as runner


@pytest.mark.parametrize(
    ("words", "passed"),
    [
        (["clients", "-x"], ["tests/long/clients", "-x"]),
        (["tests/long/clients"], ["tests/long/clients"]),
        (["-k", "clients"], ["-k", "clients"]),
    ],
)
def test_a_directory_of_the_long_tests_is_selected_by_its_name(monkeypatch, words, passed):
    def only_pytest(arguments):
        raise SystemExit(arguments)

    monkeypatch.setattr(runner, "only_pytest", only_pytest)

    with pytest.raises(SystemExit) as started:
        runner.main(["long", *words])

    assert started.value.code == ["-m", "long", *passed]
