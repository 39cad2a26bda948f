"""A node's certificate must serve both as a server's and as a client's."""

import pytest
from kit.certificates import Authority
from kit.deployment import POSTGRESQL, deployments
from kit.node import free_ports
from kit.operator import reload
from kit.rules import check

pytestmark = pytest.mark.dunlin
BOTH = "serverAuth, clientAuth"


def for_usages(ca, name, usages):
    return ca.server(name, extensions=f"extendedKeyUsage = {usages}")


def section(ca, pair):
    return {"certificate": str(pair.certificate), "key": str(pair.key), "ca": str(ca.certificate)}


@pytest.mark.parametrize(
    "own, of_issuer, lacks",
    [
        (BOTH, BOTH, None),
        ("serverAuth", BOTH, "client"),
        ("clientAuth", BOTH, "server"),
        (BOTH, "serverAuth", "client"),
    ],
)
def test_the_check_warns_of_a_missing_usage(dunlin_bin, tmp_path, own, of_issuer, lacks):
    root, issuer = Authority(tmp_path), Authority(tmp_path, "issuer")
    extensions = f"basicConstraints = CA:TRUE\nextendedKeyUsage = {of_issuer}"
    signed = root.issue("issuer", "issuer", san="DNS:issuer", extensions=extensions)
    issuer.certificate, issuer.key = signed.certificate, signed.key
    pair = for_usages(issuer, "node", own)
    pair.certificate.write_text(pair.certificate.read_text() + issuer.certificate.read_text())

    cluster = {"listen": f"127.0.0.1:{free_ports(1)[0]}", "tls": section(root, pair)}
    config = {"access": {"anonymous": True}, "cluster": cluster, "store": {"sessions": "disk"}}
    done = check(dunlin_bin, tmp_path, config)
    said = done.stdout + done.stderr
    assert done.returncode == 0, said
    assert f"does not allow {lacks} authentication" in said if lacks else "cluster.tls" not in said


@deployments(POSTGRESQL)
def test_a_reload_keeps_the_certificate_that_peers_accept(deploy, tmp_path):
    ca = Authority(tmp_path)
    pairs = [for_usages(ca, name, BOTH) for name in ("near", "far")]
    near, far = deploy(start=False)
    for node, pair in zip((near, far), pairs, strict=True):
        node.config["cluster"]["tls"] = section(ca, pair)
    near.add_tls(pairs[0])
    deploy.start()

    pairs[0].replace(for_usages(ca, "public", "serverAuth"))
    near.await_log("certificates_refused listener=cluster")
    near.await_log("certificates_reloaded listener=tls")
    assert "does not allow client authentication" in str(reload(near))
    assert "certificates_reloaded listener=cluster" not in near.log()
    far.stop()
    far.start()  # awaits messages between the two

    pairs[0].replace(for_usages(ca, "private", BOTH))
    near.await_log("certificates_reloaded listener=cluster")


def test_a_node_without_peers_starts_and_renews_with_a_server_certificate(deploy, tmp_path):
    ca = Authority(tmp_path)
    pair = for_usages(ca, "first", "serverAuth")
    cluster = {"listen": f"127.0.0.1:{free_ports(1)[0]}", "tls": section(ca, pair)}
    node = deploy.single({"cluster": cluster})
    assert "does not allow client authentication" in node.log()
    pair.replace(for_usages(ca, "second", "serverAuth"))
    node.await_log("certificates_reloaded listener=cluster")
