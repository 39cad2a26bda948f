"""The metrics behind the alerts DunlinCertificateExpires and DunlinCrlExpires."""

import time

import pytest
from kit.api import Api
from kit.certificates import Authority
from kit.node import await_equal, free_ports
from kit.operator import dunlin

pytestmark = pytest.mark.dunlin


def days_left(node, metric, label="key"):
    return {
        dict(labels).get(label) or dict(labels)["listener"]: round((at - time.time()) / 86400)
        for (name, labels), at in node.api.metrics().items()
        if name == f"dunlin_tls_{metric}_seconds"
    }


def join(path, *files):
    path.write_text("".join(file.read_text() for file in files))
    return str(path)


def test_every_certificate_ca_file_and_crl_has_its_expiry(deploy, tmp_path):
    ca, other = Authority(tmp_path), Authority(tmp_path, "other")  # valid for 30 days
    pairs = {days: ca.server(f"for-{days}", days=days) for days in range(1, 13)}
    tls = {d: {"certificate": str(p.certificate), "key": str(p.key)} for d, p in pairs.items()}
    other.config.write_text(other.config.read_text().replace("days = 30", "days = 3"))
    crls = join(tmp_path / "crls", ca.write_crl(), other.write_crl())
    cas = join(tmp_path / "cas", pairs[1].certificate, ca.certificate, pairs[2].certificate)
    join(pairs[3].certificate, pairs[3].certificate, pairs[2].certificate)  # a chain
    health, product, cluster, closed = free_ports(4)
    url = f"https://127.0.0.1:{closed}/"
    config = {
        "http": {"tls": tls[5], "health_address": f"127.0.0.1:{health}"},
        "product": {
            "address": f"127.0.0.1:{product}",
            "instance": "test",
            "topics": ["home"],
            "keys": [{"id": "backend", "secret": "a1" * 16}],
            "device_role": "",
            "tls": tls[6],
        },
        "connectors": [{"name": "hook", "webhook": {"url": url, "tls": tls[7]}}],
        "rocketmq": {"name_servers": [f"127.0.0.1:{closed}"], "tls": tls[8]},
        "access": {"http": {"url": url, **tls[9]}},
        "opentelemetry": {"endpoint": url, "tls": tls[10]},
    }
    expected = {
        "listeners.tls.tls.ca": 30,
        "listeners.tls.tls.certificate": 2,
        "tls": 3,
        "listeners.tls.tls.sni.0.certificate": 4,
        "http.tls.certificate": 5,
        "product.tls.certificate": 6,
        "connectors.hook.webhook.tls.certificate": 7,
        "rocketmq.tls.certificate": 8,
        "access.http.certificate": 9,
        "opentelemetry.tls.certificate": 10,
    }
    node = deploy.single(config, start=False)
    if deploy.database:
        node.config["cluster"] = {"listen": f"127.0.0.1:{cluster}", "tls": tls[11] | {"ca": cas}}
        separator = "&" if "?" in deploy.database.url else "?"
        node.config["store"]["postgresql"]["url"] += f"{separator}sslcert={pairs[1].certificate}"
        expected |= {"cluster": 11, "cluster.tls.ca": 30, "store.postgresql.url": 1}
    sni = [{"host": "other.example", **tls[4]}]
    node.add_tls(pairs[3], ca=cas, crl=crls, client_certificate="required", sni=sni)
    node.api = Api(health)
    node.start()
    await_equal(lambda: days_left(node, "certificate_expires"), expected)
    assert days_left(node, "certificate_issued") == dict.fromkeys(expected, 0)
    assert days_left(node, "crl_expires", "issuer") == {"CN=Test ca": 30, "CN=Test other": 3}
    assert days_left(node, "crl_issued") == {"listeners.tls.tls.crl": 0}

    for days in (4, 5, 7, 8):
        pairs[days].replace(pairs[12])
    # RocketMQ's client keeps its certificate until a reload.
    renewed = {key: 12 if days in (4, 5, 7) else days for key, days in expected.items()}
    await_equal(lambda: days_left(node, "certificate_expires"), renewed)
    assert dunlin(node, "reload")[0] == 0
    assert days_left(node, "certificate_expires")["rocketmq.tls.certificate"] == 12
