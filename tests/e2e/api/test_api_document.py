"""schemathesis makes requests from the API's own OpenAPI 3 document, good ones and bad ones."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.dunlin
KEY = "a" * 32
CHECKS = [
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_schema_conformance",
]


@pytest.mark.timeout(330)  # longer than the timeout of Schemathesis below
def test_every_answer_is_as_the_document_says(make_node):
    node = make_node(
        {
            "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
            "access": {"roles": [{"name": "default", "topics": [{"filter": "+/%u/#"}]}]},
            "commands": {"enabled": True},
            "rules": [{"id": "report", "type": "outbound", "topic": "sensors", "queue": "up"}],
        }
    )
    node.api.key = KEY
    node.api.call("POST", "/api/v1/users", {"name": "ann"})  # empty lists fit every schema
    document = json.loads(node.api.get("/api/v1/openapi.json")[1])
    names = [o["operationId"] for path in document["paths"].values() for o in path.values()]
    assert len(set(names)) == len(names)
    schemas = document["components"]["schemas"]
    assert schemas["Error"]["properties"]["hint"]["description"] == "what to do"
    assert "first level" in schemas["RuleDefinition"]["properties"]["topic"]["description"]
    done = subprocess.run(
        [
            str(Path(sys.executable).with_name("schemathesis")),
            "run",
            f"{node.api.base}/api/v1/openapi.json",
            f"--header=Authorization:Bearer {KEY}",
            "--checks=" + ",".join(CHECKS),
            "--exclude-path=/api/v1/drain",  # it ends the node
            "--phases=fuzzing",
            "--max-examples=3",
            "--seed=1",
            "--generation-database=none",
            "--no-color",
        ],
        cwd=node.folder,
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]


def test_types_are_exact_and_responses_have_their_required_fields(make_node):
    node = make_node()
    document = json.loads(node.api.get("/api/v1/openapi.json")[1])
    schemas = document["components"]["schemas"]
    for name, schema in schemas.items():
        for key, field in schema.get("properties", {}).items():
            if field.get("type") in ("number", "integer"):
                assert field.get("format") in ("double", "int64", "int32"), f"{name}.{key}"
    assert {"name", "connections"} <= set(schemas["Node"]["required"])
    assert "required" not in schemas["User"]  # it is also a request
    assert all(o["tags"] for path in document["paths"].values() for o in path.values())


def test_parameters_and_failures_are_declared_as_the_node_treats_them(make_node):
    node = make_node()
    document = json.loads(node.api.get("/api/v1/openapi.json")[1])
    checked = set()
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            for p in operation["parameters"]:
                assert p["description"] and "enum" not in p["schema"], (path, p)
                if method != "get" or "minimum" not in p["schema"]:
                    continue
                query = "".join(
                    f"{q['name']}=connect&"
                    for q in operation["parameters"]
                    if q["required"] and q["in"] == "query"
                )
                url = f"{path.format(id=1, topic='a', name='a')}?{query}{p['name']}="
                if node.api.get(url + "x")[0] != 400:  # the feature is disabled
                    continue
                checked.add(p["name"])
                least, most = p["schema"]["minimum"], p["schema"].get("maximum", 2**31)
                for n in (least - 1, least, most, min(most + 1, 2**31)):
                    is_refused = "must be from" in node.api.get(f"{url}{n}")[1]
                    assert is_refused != (least <= n <= most), (url, n)
    assert checked >= {"qos", "offset", "max"}

    def fields(method, path, status):
        content = document["paths"][path][method]["responses"][str(status)]["content"]
        name = content["application/json"]["schema"]["$ref"].rpartition("/")[2]
        return set(document["components"]["schemas"][name]["properties"])

    assert fields("get", "/readyz", 503) == fields("get", "/healthz", 503) == {"status", "reasons"}
    node.config_path.write_text("nonsense: 1")
    status, body = node.api.call("POST", "/api/v1/reload")
    assert status == 422 and set(json.loads(body)) == fields("post", "/api/v1/reload", 422)
