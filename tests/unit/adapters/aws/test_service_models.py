"""What an agent keeps of AWS in memory: botocore's own description of the calls that it may make."""

from __future__ import annotations

import json

import botocore.session
import pytest
from botocore import xform_name
from botocore.exceptions import EndpointVariantError
from botocore.loaders import Loader
from botocore.regions import EndpointResolver

from failover_agent.adapters.aws.service_models import ACTIONS, DATA, SERVICES, loader
from manual import node_policy
from manual.service_models import ENDPOINTS, KIND, endpoints, shortened


def test_the_agent_allows_itself_the_actions_of_the_policy() -> None:
    assert ACTIONS == node_policy.ACTIONS, "run python -m manual.service_models"


@pytest.mark.parametrize("service", SERVICES)
def test_the_service_models_match_the_installed_botocore(service: str) -> None:
    version, model = shortened(service)

    kept = json.loads((DATA / service / version / f"{KIND}.json").read_text())

    assert kept == model, "run python -m manual.service_models"


def test_the_services_are_where_botocore_says_today() -> None:
    kept = json.loads((DATA / f"{ENDPOINTS}.json").read_text())

    assert kept == endpoints(), "run python -m manual.service_models"


@pytest.mark.parametrize("service", SERVICES)
@pytest.mark.parametrize("dualstack", [False, True])
@pytest.mark.parametrize("fips", [False, True])
def test_every_region_is_reached_where_botocore_itself_would_look(
    service: str, dualstack: bool, fips: bool
) -> None:
    whole = Loader().load_data(ENDPOINTS)
    ours, theirs = (EndpointResolver(data) for data in (loader(service).load_data(ENDPOINTS), whole))

    def place(resolver: EndpointResolver, region: str) -> object:
        try:
            return resolver.construct_endpoint(
                service, region, use_dualstack_endpoint=dualstack, use_fips_endpoint=fips
            )
        except EndpointVariantError as error:  # a partition without such endpoints
            return str(error)

    for region in (*(name for part in whole["partitions"] for name in part["regions"]), "eu-unheard-of-1"):
        assert place(ours, region) == place(theirs, region)


@pytest.mark.parametrize("service", SERVICES)
def test_a_client_of_it_has_the_calls_of_our_rights_and_no_others(service: str) -> None:
    session = botocore.session.get_session()
    session.register_component("data_loader", loader(service))
    client = session.create_client(service, region_name="eu-central-1")

    calls = {action.partition(":")[2] for action in ACTIONS if action.startswith(f"{service}:")}
    assert set(client.meta.method_to_api_mapping) == {xform_name(call) for call in calls}
