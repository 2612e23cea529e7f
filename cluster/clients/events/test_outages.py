"""Receivers and nodes that fail (docs/reference/events.md#delivery)."""

import contextlib
import itertools
import json
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import pytest
from aws_lambda_powertools.utilities.parser.models import S3Model
from botocore.exceptions import ClientError
from lib.cluster import wait_until
from lib.fast import FastClient, Refused
from lib.receiver import Receiver, subscribe


def test_only_2xx_confirms_an_event(feed):
    def count(name):
        return feed.cluster.total(f"triolet_{name}_total", webhook=feed.receiver.name)

    for answer in "307", "404", "500", "garbage":
        feed.receiver.start(answer)
        before = count("event_failures")
        feed.put(answer)
        wait_until(lambda: count("event_failures") > before, f"{answer} is no failure")
    assert count("events_delivered") == 0
    feed.receiver.start("endless")
    assert len(feed.wait_for(4)) == 4
    wait_until(lambda: count("events_delivered") >= 4, "a long body makes a success a failure")


@pytest.mark.parametrize("answer", ["503", pytest.param("hang", marks=pytest.mark.slow)])
def test_a_dead_receiver_blocks_neither_a_busy_key_nor_another_receiver(feed, tmp_path, answer):
    feed.receiver.start(answer)
    with Receiver(tmp_path) as healthy:
        healthy.add_to(feed.cluster)
        subscribe(feed.s3, feed.bucket, feed.receiver.rule(), healthy.rule())
        clients = itertools.cycle([feed.cluster.s3(node, attempts=3) for node in (1, 2, 3)])
        for size in range(400):
            next(clients).put_object(Bucket=feed.bucket, Key="busy", Body=bytes(size))
        wait_until(lambda: len(healthy.events()) == 400, "the healthy receiver waits")
        assert [event.object["size"] for event in healthy.events()] == list(range(400))
    letters = [json.loads(line)["size"] for line in feed.command("list", "--json").stdout.splitlines()]
    assert letters[:144] == list(range(144))
    wait_until(lambda: f"webhook resend {feed.bucket}" in json.dumps(feed.cluster.status()), "there is no warning")
    wait_until(lambda: feed.cluster.total("triolet_dead_letters", bucket=feed.bucket), "there is no metric")

    feed.receiver.kill()
    assert "the others are kept: connection refused" in feed.command("resend", check=False).stderr
    feed.receiver.start()
    wait_until(lambda: feed.command("resend") and len(feed.receiver.events()) == 400, "events are lost")
    wait_until(lambda: feed.command("resend") and not feed.command("list").stdout, "dead letters stay")


def test_beyond_the_bound_nothing_is_dropped_until_an_administrator_discards(feed):
    feed.receiver.add_to(feed.cluster, "--dead-letters", "10")
    feed.receiver.kill()
    with pytest.raises(ClientError, match="SlowDown.*events of this key"):
        for written in range(1_000):  # noqa: B007
            feed.put("busy")
    # Only the first entry of a batch waits for room.
    refused = feed.s3.delete_objects(Bucket=feed.bucket, Delete={"Objects": [{"Key": "busy"}] * 1_000})["Errors"]
    assert {error["Code"] for error in refused} == {"SlowDown"}
    feed.put("other")
    wait_until(lambda: sum(map(feed.status().get, ("waiting", "dead_letters"))) == written + 1, "events are lost")
    assert (written, feed.status()["dead_letters"]) == (256 + 10, 10)

    assert feed.command("discard", "--waiting", check=False).returncode == 2
    feed.command("discard", "--waiting", "--yes")
    feed.receiver.start()
    feed.put("busy", Body=b"new")
    assert [event.object["size"] for event in feed.wait_for(1)] == [3]
    assert feed.status()["dead_letters"] == 0


def test_a_refused_event_becomes_a_dead_letter_and_holds_up_no_other_key(feed):
    feed.receiver.add_to(feed.cluster, "--retry-for", "1s")
    for number in range(20):
        feed.put(f"poison{number}")
    wait_until(lambda: feed.status()["dead_letters"] == 20, "the events are retried for good")
    feed.put("good")
    assert [event.key for event in feed.wait_for(1)] == ["good"]
    assert "answers 400" in feed.command("resend", check=False).stderr
    assert feed.command("discard", "--yes").stdout == "dead letters discarded: 20\n"


@pytest.mark.parametrize("count", [1_800, pytest.param(100_000, marks=pytest.mark.soak)])
def test_no_event_is_lost_while_nodes_and_the_receiver_are_killed(feed, count):
    """Each key is written four times, and the size of a write is the number of its attempt."""
    cluster, receiver, keys = feed.cluster, feed.receiver, feed.cluster.keys()
    acknowledged, attempted = set(), set()

    def write(numbers):
        clients = itertools.cycle([FastClient(cluster.host(node), keys) for node in (1, 2, 3)])
        for key in map(str, numbers):
            left, sizes = 4, iter(range(1_000))
            while left:
                size = next(sizes)
                attempted.add((key, size))
                with contextlib.suppress(OSError, Refused):
                    next(clients).put(feed.bucket, key, bytes(size))
                    acknowledged.add((key, size))
                    left -= 1
                    continue
                time.sleep(size / 100)

    kills = 3 + count // 10_000
    with ThreadPoolExecutor(12) as pool:
        writers = pool.map(write, [range(first, count // 4, 12) for first in range(12)])
        for kill in range(kills):
            wait_until(lambda: len(acknowledged) > count * (kill + 0.5) / (kills + 1), "the writers stand still")
            receiver.kill()
            cluster.kill(kill % 3 + 1)
            cluster.restart(kill % 3 + 1)
            receiver.start()
        list(writers)

    def announced():
        return {(event.key, event.object["size"]) for event in receiver.deliveries()}

    wait_until(lambda: acknowledged <= announced(), "events are lost")
    assert len(acknowledged) == count and announced() <= attempted and feed.status()["dead_letters"] == 0
    histories = defaultdict(list)
    for event in receiver.events():
        S3Model.model_validate_json(event.body)
        histories[event.key].append((event.sequencer, event.object["size"]))
    assert all(history == sorted(history) for history in histories.values())
    pages = feed.s3.get_paginator("list_objects_v2").paginate(Bucket=feed.bucket)
    stored = {entry["Key"]: entry["Size"] for entry in pages.search("Contents")}
    assert stored == {key: history[-1][1] for key, history in histories.items()}
    print(f"{kills} kills: {len(receiver.events())} events, {len(receiver.deliveries())} deliveries")
