"""Corrupt rows and lost directories are detected, never served, and repaired."""

import json
import random
import shutil

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import content, started, wait_until
from lib.rows import change_rows, flip, places

BUCKET = "damage"
OBJECTS = 60
# Inline in the register's row, and incompressible.
SIZE = 6_000


def body(number):
    return random.Random(number).randbytes(SIZE)


def key(number):
    return f"object-{number:03}"


def fill(cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket=BUCKET)
    for number in range(OBJECTS):
        cluster.s3(1 + number % 3).put_object(Bucket=BUCKET, Key=key(number), Body=body(number))
    # Any two nodes acknowledge a write, and the tests damage the rows of node 3. Reads without node 2 repair these.
    cluster.kill(2)
    wait_until(lambda: served(cluster, 1) == OBJECTS, "node 3 lacks rows")
    cluster.restart(2)


def get(s3, number):
    """The object's content, or None for an error."""
    try:
        found = s3.get_object(Bucket=BUCKET, Key=key(number))["Body"].read()
    except ClientError as error:
        code = error.response["Error"]["Code"]
        assert code in ("SlowDown", "ServiceUnavailable", "InternalError"), f"{key(number)}: {code}"
        return None
    except BotoCoreError:
        return None
    assert found == body(number), f"{key(number)} came back with other bytes"
    return found


def served(cluster, node):
    """Number of objects readable through a node; fails for wrong content."""
    s3 = cluster.s3(node, attempts=1)
    return sum(get(s3, number) is not None for number in range(OBJECTS))


def assert_others_serve(cluster):
    for node in (1, 2):
        assert served(cluster, node) == OBJECTS


def is_ready(cluster, node):
    return lambda: cluster.readiness(node) == "ready"


def log_text(cluster, node):
    return (cluster.directory / f"n{node}" / "log").read_text()


def inside(cluster, suffix, number):
    """Positions in node 3's files, each followed by a hundred bytes of an object's content.

    A block boundary of the log may split one of these sequences, but not both.
    """
    return places(cluster.data(3), suffix, body(number)[1_000:1_100]) or places(
        cluster.data(3), suffix, body(number)[4_000:4_100]
    )


# Random objects and offsets.
TRIALS = 4


def test_flipped_bits_in_the_log_of_rows(fresh_cluster):
    """The node refuses to start: promises after the corrupt record are unknown."""
    cluster = fresh_cluster
    fill(cluster)
    cluster.kill(3)
    chance, hit = random.Random(1), 0
    for number in chance.sample(range(OBJECTS), TRIALS):
        for path, offset in inside(cluster, ".log", number):
            hit += 1
            place = (path, offset + chance.randrange(100), chance.randrange(8))
            flip(*place)
            before = len(log_text(cluster, 3))
            assert cluster.serve(3).wait(timeout=60) == 5
            said = log_text(cluster, 3)[before:]
            assert "cannot serve from" in said and "orruption" in said, said
            assert "replace the node" in said
            assert served(cluster, 1) == OBJECTS
            flip(*place)
    assert hit >= TRIALS, "the log has the last writes"
    cluster.restart(3)
    assert served(cluster, 3) == OBJECTS


def test_flipped_bits_in_tables_of_rows(fresh_cluster):
    """The node detects the damage at its first read, stops serving its rows, and reports it."""
    cluster = fresh_cluster
    fill(cluster)
    for _ in range(2):
        # At the next start, RocksDB moves the log's content to a table.
        cluster.kill(3)
        cluster.restart(3)
    cluster.kill(3)
    chance, hit = random.Random(2), 0
    for number in chance.sample(range(OBJECTS), TRIALS):
        for path, offset in inside(cluster, ".sst", number):
            hit += 1
            place = (path, offset + chance.randrange(100), chance.randrange(8))
            flip(*place)
            before = len(log_text(cluster, 3))
            cluster.serve(3)
            # After a start, the node reads all its rows.
            wait_until(
                lambda: "out of service" in (cluster.readiness(3) or ""),
                "the damage is not detected",
            )
            wait_until(
                lambda: '"level":"critical"' in log_text(cluster, 3)[before:].replace('": "', '":"'), "no log line"
            )
            assert_others_serve(cluster)
            # Its S3 port serves from the other nodes.
            assert served(cluster, 3) == OBJECTS
            cluster.kill(3)
            flip(*place)
    assert hit >= TRIALS
    cluster.restart(3)
    # With the bits restored, the node serves again.
    cluster.kill(2)
    wait_until(lambda: served(cluster, 1) == OBJECTS, "node 3 is not a complete replica")


def test_rows_corrupted_before_they_were_written(fresh_cluster):
    """Rows with a wrong checksum inside valid RocksDB blocks are repaired from the other replicas."""
    cluster = fresh_cluster
    fill(cluster)
    cluster.kill(3)
    chance = random.Random(3)
    names = [key(number).encode() for number in chance.sample(range(OBJECTS), 20)]

    def damage(row, value):
        if not row.endswith(tuple(names)):
            return None
        value = bytearray(value)
        value[chance.randrange(len(value))] ^= 1 << chance.randrange(8)
        return bytes(value)

    assert change_rows(cluster.data(3), damage) == len(names)
    cluster.serve(3)
    wait_until(is_ready(cluster, 3), "node 3 does not start")
    for node in (1, 2, 3):
        assert served(cluster, node) == OBJECTS
    wait_until(
        lambda: cluster.node_total(3, "triolet_rows_repaired_total") >= len(names),
        "the rows are not repaired",
    )
    assert cluster.node_total(3, "triolet_rows_repaired_total") == len(names)
    # Every row of node 3 is needed for a majority.
    cluster.kill(1)
    for node in (2, 3):
        wait_until(lambda node=node: served(cluster, node) == OBJECTS, f"rows are missing at n{node}")


def test_an_empty_directory_is_a_new_node(fresh_cluster):
    """A node with an emptied directory must not replace its predecessor, whose promises it lacks."""
    cluster = fresh_cluster
    fill(cluster)
    old = {node["name"]: node["id"] for node in json.loads(cluster.admin(1, "/v1/nodes"))["nodes"]}
    cluster.kill(3)
    shutil.rmtree(cluster.data(3))
    cluster.serve(3)
    wait_until(lambda: "not a member" in (cluster.readiness(3) or ""), "it does not report that it is no member")
    lines = wait_until(
        lambda: [line for line in cluster.log(3) if line["msg"].startswith("not a member")], "no log line"
    )
    assert lines[-1]["member.id"] == old["n3"] and lines[-1]["node.id"] != old["n3"]
    assert "triolet layout replace" in lines[-1]["hint"]

    nodes = {node["name"]: node for node in json.loads(cluster.admin(1, "/v1/nodes"))["nodes"]}
    assert nodes["n3"]["id"] == old["n3"] and not nodes["n3"]["up"], "it must not count as the old node"
    assert nodes["n1"]["up"] and nodes["n2"]["up"]
    assert served(cluster, 3) == 0, "its S3 port answers nothing"
    with pytest.raises(ClientError) as refusal:
        cluster.s3(3, attempts=1).put_object(Bucket=BUCKET, Key="new", Body=b"new")
    assert refusal.value.response["Error"]["Code"] == "ServiceUnavailable"

    # The other nodes continue.
    assert_others_serve(cluster)
    data = content(1, 300_000)
    cluster.s3(1).put_object(Bucket=BUCKET, Key="meanwhile", Body=data)
    assert cluster.s3(2).get_object(Bucket=BUCKET, Key="meanwhile")["Body"].read() == data
    listed = cluster.s3(2).list_objects_v2(Bucket=BUCKET)
    assert listed["KeyCount"] == OBJECTS + 1
    # It is no replica: with another node down there is no majority.
    cluster.kill(2)
    assert served(cluster, 1) == 0 and served(cluster, 3) == 0
    cluster.restart(2)
    assert_others_serve(cluster)


def test_a_scrub_fails_while_damage_remains_and_only_an_operator_gives_content_up(tmp_path):
    needle = content(1, 100_000)[:64]

    def damage(cluster, node):
        for volume in (cluster.data(node) / "chunks").glob("volume-*"):
            with open(volume, "rb") as file:
                place = file.read(1 << 20).find(needle)
            if place >= 0:
                flip(volume, place)

    for cluster in started(tmp_path, nodes=2):
        cluster.s3(1).create_bucket(Bucket=BUCKET)
        cluster.s3(1).put_object(Bucket=BUCKET, Key="key", Body=content(1, 100_000))
        damage(cluster, 1)
        assert "1 corrupt" in cluster.command("scrub", "start", "--wait", "1m").stdout
        damage(cluster, 1), damage(cluster, 2)
        assert cluster.command("scrub", "start", "--wait", "5s", check=False).returncode == 3

        assert "no layout change" in cluster.command("layout", "give-up", "--yes", check=False).stderr
        assert cluster.command("layout", "remove", "n2", "--yes", "--wait", "1s", check=False).returncode == 3
        assert "--yes" in cluster.command("layout", "give-up", check=False).stderr
        assert "stable" in cluster.command("layout", "give-up", "--yes").stdout
