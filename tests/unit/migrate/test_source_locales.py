"""A source may spell a locale differently from Debian's list."""

import pytest

from primacy_base.hosts import make_locales


@pytest.mark.parametrize(
    ("name", "made"),
    [("en_IN.utf8", "en_IN.UTF-8"), ("sr_RS.UTF-8@latin", "sr_RS.UTF-8@latin"), ("de_DE.UTF-8", None)],
)
def test_a_locale_that_debian_lists_without_its_codeset_is_generated_with_it(
    name, made, monkeypatch, tmp_path
):
    (tmp_path / "SUPPORTED").write_text("en_IN UTF-8\nsr_RS@latin UTF-8\nde_DE ISO-8859-1\n")
    calls = []
    monkeypatch.setattr(make_locales, "SUPPORTED", tmp_path / "SUPPORTED")
    monkeypatch.setattr(make_locales, "is_there", lambda _: bool(calls))
    monkeypatch.setattr(make_locales, "make", lambda *args: calls.append(args))

    found = make_locales.make_locales([name])

    assert (calls, found["unknown"]) == (([(made, "UTF-8")], []) if made else ([], [name]))
