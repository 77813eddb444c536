"""Servers like rented containers: they have the same private address, and only mapped ports."""
import contextlib

from empty_servers import empty_servers

PRIVATE_ADDRESS = "172.17.0.2"


@contextlib.contextmanager
def containers(gpl, count):
    with empty_servers(gpl, count) as (laptop, *servers):
        for server in servers:
            host = server.host
            for words in ("link add inner0 type veth peer name inner1", "link set inner0 up", "link set inner1 up",
                          f"addr add {PRIVATE_ADDRESS}/16 dev inner0", "route replace default via 172.17.0.1"):
                host.ip(*words.split())
            host.drop("input", "iifname eth0", "tcp dport != { 22, 40001 }", "tcp flags == syn")
        yield laptop, *servers


def map_port(server, outer, inner):
    rules = ("table ip mapped { chain input { type nat hook prerouting priority -100; "
             f"tcp dport {outer} redirect to :{inner}; }}; }}")
    server.host.run("nft", rules, check=True)
    server.host.run("nft", "insert rule inet lost input ct status dnat accept", check=True)


def link_keys(server):
    path = server.home / ".ssh/authorized_keys"
    return [line for line in path.read_text().splitlines() if line.endswith("gpl-link")] if path.exists() else []
