"""A frozen region keeps Parameter Store's parameters and their tags."""

from __future__ import annotations

from pathlib import Path

from tests.unit.ec2_lab.api_lab import fresh_lab

from ec2_lab.api import moto_state


def test_parameters_and_their_tags_outlast_a_freeze(tmp_path: Path) -> None:
    tags = [{"Key": "team", "Value": "payments"}]
    with fresh_lab(tmp_path) as lab:
        ssm = lab.client("ssm")
        ssm.put_parameter(Name="/before", Value="kept", Type="String", Tags=tags)

        moto_state.save(tmp_path / "state")
        moto_state.load(tmp_path / "state")
        ssm.put_parameter(Name="/after", Value="new", Type="String", Tags=tags)

        assert ssm.get_parameter(Name="/before")["Parameter"]["Value"] == "kept"
        for name in ("/before", "/after"):
            assert ssm.list_tags_for_resource(ResourceType="Parameter", ResourceId=name)["TagList"] == tags
