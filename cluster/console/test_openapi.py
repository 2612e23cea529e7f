"""The OpenAPI documents: schemathesis compares them with a cluster of its own, and the pages use no other path."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from lib.browser import address, request, root_key, sign_in
from lib.cluster import REPOSITORY

CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"


def fuzz(document, examples, directory, *options):
    command = [
        Path(sys.executable).parent / "schemathesis",
        "run",
        document,
        "--seed",
        "1",
        "--checks",
        CHECKS,
        "--max-examples",
        str(examples),
    ]
    result = subprocess.run(
        [*command, "--phases", "coverage,fuzzing", "--no-color", *options],
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=600,
    )
    print(result.stdout[-20_000:], result.stderr)
    assert result.returncode == 0 and int(re.search(r"(\d+) generated", result.stdout)[1]) > 100


@pytest.mark.parametrize("examples", [5, pytest.param(25, marks=pytest.mark.soak)])
def test_schemathesis_finds_no_server_error_and_no_undocumented_answer(fresh_cluster, tmp_path, examples):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(1)
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="a", Body=bytes(100_000))
    key = json.loads(cluster.command("key", "create", "--user", "anna", "--json").stdout)["key"]["id"]
    # Half of the names exist, so that the answers of successes are checked, too.
    names = {"bucket": ["photos"], "key": [key, "a"], "node": ["n2"], "kind": ["users", "groups"]}
    (tmp_path / "schemathesis.toml").write_text(
        "".join(
            f'dictionaries.{name}.values = {json.dumps(values)}\nparameters.{name} = {{ dictionary = "{name}", probability = 0.5 }}\n'
            for name, values in names.items()
        )
    )
    headers = [f"--header={name}: {value}" for name, value in cluster.admin_headers().items()]
    fuzz(f"http://127.0.0.1:{cluster.base_port + 1}/v1/openapi.json", examples, tmp_path, *headers)
    token = sign_in(address(cluster), root_key(cluster))[1]
    fuzz(
        address(cluster) + "/api/openapi.json",
        examples,
        tmp_path,
        "-H",
        f"Authorization: Bearer {token}",
        "--exclude-operation-id",
        "signOut",
    )
    assert {cluster.readiness(node) for node in (1, 2, 3)} == {"ready"}


def test_the_pages_use_only_documented_paths(cluster):
    documents = [cluster.admin(1, "/v1/openapi.json"), request(address(cluster) + "/api/openapi.json")[2]]
    documented = [re.sub(r"{\w+}", "x", path) for document in documents for path in json.loads(document)["paths"]]
    sources = "".join(file.read_text() for file in REPOSITORY.glob("Sources/*/*/Web/*.js"))
    used = set(re.findall(r"[\"`](/(?:v1|api)/[^\"`?]+)", sources))
    assert len(used) > 10
    for path in used:
        assert any(re.fullmatch(re.sub(r"\$\{[^}]+\}", r"\\w+", path), known) for known in documented), path
