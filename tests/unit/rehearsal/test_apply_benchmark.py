"""The table of `./run measure --apply`, its pause, and its delays of the controller's calls."""

import http.client
import http.server
import threading
import time
from urllib.parse import urlsplit

import pytest

from primacy.cli.cluster import inventory, multiplexed
from rehearsal.benchmarks import apply, apply_delays, apply_table
from rehearsal.benchmarks.delays import ASSUMED, NONE, Delays

SIGNATURE = "AWS4-HMAC-SHA256 Credential=AKIAEXAMPLE/20270108/eu-central-1/{}/aws4_request, Signature=0"


def test_each_figure_is_compared_with_its_own_floor():
    then = dict.fromkeys(apply_table.GOALS, 90.0)
    now = dict.fromkeys([*then, apply_table.AFTER_BUILD, apply_table.AFTER_SETTING], 12.0)
    now |= {apply_table.ONE_DATABASE: 10.0, apply_table.MANY_DATABASES: 14.0}
    now |= {apply_table.CLICK: 0.05, apply_table.HELP: 0.1, apply_table.COMPLETION: 0.2}

    rows = [line.strip("| ").split(" | ") for line in apply_table.lines(then, now)][2:]
    verdicts = {row[0]: row[-2:] for row in rows}

    assert verdicts["`apply`, unchanged"] == ["0.13", "0.11, missed"]
    assert verdicts["`plan`, one new role"] == ["0.13", "0.20, met"]
    assert verdicts[apply_table.MANY_DATABASES] == ["1.40", "1.50, met"]
    assert verdicts[apply_table.COMPLETION] == ["4.00", "3.00, missed"]


def test_ageing_the_files_stands_for_the_whole_pause(tmp_path):
    (file := tmp_path / "inventory.json").touch()

    apply.age(tmp_path, apply.PAUSE_S)

    assert time.time() - file.stat().st_mtime == pytest.approx(apply.PAUSE_S, abs=30)
    assert min(multiplexed.PERSIST_S, multiplexed.REUSED_FOR_S, inventory.LASTS_S) > apply.PAUSE_S


@pytest.mark.parametrize(("service", "expected_s"), [("ec2", 0.3), ("dynamodb", 0.01), ("iam", 0.0)])
def test_a_call_is_delayed_by_its_service(service, expected_s):
    assert apply_delays.delay_s(ASSUMED, SIGNATURE.format(service).encode()) == expected_s


def test_a_body_is_not_delayed_again():
    assert apply_delays.delay_s(Delays(every_call_s=1), b"Action=DescribeInstances") == 0


class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def api():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_the_relay_delays_every_call_of_a_connection(api):
    with apply_delays.delayed(api, Delays(ec2_s=0.1)) as url:
        connection, began = http.client.HTTPConnection(urlsplit(url).netloc, timeout=30), time.monotonic()
        for body in (b"small", b"large" * 100_000):
            connection.request("POST", "/", body, {"Authorization": SIGNATURE.format("ec2")})
            assert connection.getresponse().read() == body
        connection.close()

        assert time.monotonic() - began >= 0.2


def test_without_delays_there_is_no_relay(api):
    with apply_delays.delayed(api, NONE) as url:
        assert url == api
