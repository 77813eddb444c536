"""Clients and peers of another protocol, played by the test. Tests with a released binary are in tests/upgrade."""
import re
import socket
import struct

import noise_peer
import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually

pytestmark = needs("uts_namespace")


def text(value):
    return b"\xc4" + bytes([len(value)]) + value


def frame(payload):
    return struct.pack("<I", len(payload)) + payload


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 2) as made:
        yield made


def test_an_earlier_client_gets_both_versions_and_the_upgrade_step(cluster):
    node = cluster.nodes[0]
    version = node.peers()["lab1"]["version"].encode()
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(20)
        client.connect(str(node.state() / "peer.sock"))
        client.sendall(frame(b"\x01\x92\x00\x92\x00\x93\x01\x05" + text(b"0.4.0")))
        response = client.makefile("rb").read()
    assert b"runs gpl " + version + b", but this client is gpl 0.4.0" in response
    assert b"install gpl " + version in response


def call_as_earlier_peer(node, address, peer, cluster_id):
    """Sends the link hello of protocol 5, and returns the response."""
    key = noise_peer.Key((node.place.config / "gpl" / "cluster.key").read_text().strip().splitlines()[-1])
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=20) as link:
        stream = link.makefile("rb")

        def exchange(data, size):
            link.sendall(data)
            return stream.read(size)
        side = noise_peer.initiate(key, exchange, purpose=noise_peer.LINK)
        ids = b"".join(b"\xcf" + struct.pack(">Q", number) for number in (peer, cluster_id))
        # After the version: process, start, port, battery, wireless, epoch, clock, protocol, level.
        hello = b"\x9d" + ids + text(b"lab1") + text(b"0.4.0") + b"\x07\x01\x00\xc2\xc2\x00\x01\x05\x05"
        link.sendall(side.sends.seal(frame(b"\x01\x92\x00" + hello)))
        return side.receives.open(stream.read())


def test_a_peer_waits_for_an_earlier_voter_and_does_not_take_over(cluster):
    first, second = cluster.nodes
    identity = dict(pair.split("=") for pair in (first.state() / "peer" / "identity").read_text().split("\0")[:-1])
    first.kill()
    second.restart()  # As after an upgrade, it has not applied its log.
    eventually(lambda: second("status").returncode == 0, 20)
    address = re.search(r'listen = "(.*)"', (second.place.config / "gpl" / "gpl.toml").read_text())[1]
    for _ in range(2):
        refusal = call_as_earlier_peer(second, address, int(identity["peer"]), int(identity["cluster"], 16))
        assert b"lab1 runs gpl 0.4.0" in refusal
    assert second.log.read_text().count("lab1 runs gpl 0.4.0") == 1

    row = second.peers()["lab1"]
    assert (row["state"], row["version"]) == ("unreachable", "0.4.0")
    for command in ("status", "doctor"):
        shown = second(command).stdout
        assert b"gpl 0.4.0" in shown and b"gpl worker restart" in shown, shown.decode()
    assert b"No job starts here until the others are upgraded" in second("status").stdout
    recovery = second("peers", "recover")
    assert recovery.returncode != 0 and b"gpl init --upgrade" in recovery.stderr, recovery.stderr.decode()
