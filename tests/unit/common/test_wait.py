"""Every wait tries at least once, and ends."""

import pytest

from primacy_base.common.wait import call_with_retry, wait_until


def test_wait_until_returns_the_first_true_result_or_none():
    assert wait_until(iter(["", "", "ready"]).__next__, 60, every_s=0) == "ready"
    assert wait_until(lambda: "ready", 0) == "ready"
    assert wait_until(lambda: "", 0) is None


@pytest.mark.parametrize(
    ("is_transient", "timeout_s", "calls"), [(True, 60, 3), (True, 0, 1), (False, 60, 1)]
)
def test_only_a_transient_error_is_retried_and_only_until_the_timeout(is_transient, timeout_s, calls):
    errors = [KeyError(), TimeoutError(), TimeoutError()]

    def call():
        raise errors.pop()

    with pytest.raises((KeyError, TimeoutError)):
        call_with_retry(call, lambda error: is_transient and isinstance(error, TimeoutError), timeout_s, 0)
    assert 3 - len(errors) == calls
