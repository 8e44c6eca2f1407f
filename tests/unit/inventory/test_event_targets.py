"""A target of events that cannot work is refused, without showing its URL."""

import pytest

from primacy_base.inventory import Refused, events

TOPIC = "arn:aws:sns:eu-central-1:123456789012:db"


@pytest.mark.parametrize(
    "values",
    [
        {"primacy_egress": "endpoints", "primacy_slack_url": None},
        {"primacy_sns_topic": f" {TOPIC}\n"},
        {"primacy_sns_topic": TOPIC, "primacy_egress": "endpoints", "primacy_region": "eu-central-1"},
        {"primacy_sns_topic": TOPIC, "primacy_region": "us-east-1"},
        {"primacy_sns_topic": "create", "primacy_monitoring": ["cloudwatch"], "primacy_region": "us-east-1"},
        {"primacy_sns_topic": "create", "primacy_sns_subscriptions": ["o'neil+db@example.co.uk "]},
        {"primacy_webhook_url": "http://10.0.0.9:8080?token=hidden"},
        {"primacy_slack_url": "https://hooks.example.com/services/hidden\n"},
    ],
)
def test_targets_as_people_write_them_are_accepted(values):
    assert events.check(values) is None


@pytest.mark.parametrize(
    "values",
    [
        {"primacy_sns_topic": "db"},
        {"primacy_sns_topic": f"{TOPIC}.fifo"},
        {"primacy_sns_topic": TOPIC, "primacy_egress": "endpoints", "primacy_region": "us-east-1"},
        {"primacy_sns_topic": TOPIC, "primacy_monitoring": ["cloudwatch"], "primacy_region": "us-east-1"},
        {"primacy_sns_subscriptions": ["ops@example.com"], "primacy_sns_topic": TOPIC},
        *(
            {"primacy_sns_subscriptions": [endpoint], "primacy_sns_topic": "create"}
            for endpoint in (
                "ops",
                "http://a.example/hidden",
                "https://me:hidden@a.example",
                "a.example?hidden",
            )
        ),
        {"primacy_webhook_url": "example.com/hidden"},
        {"primacy_webhook_url": "https://me:hidden@example.com/"},
        {"primacy_slack_url": "https://example.com/hidden", "primacy_egress": "endpoints"},
    ],
)
def test_the_others_are_refused_by_the_settings_name(values):
    with pytest.raises(Refused, match=next(iter(values))) as refused:
        events.check(values)

    assert "hidden" not in str(refused.value)
