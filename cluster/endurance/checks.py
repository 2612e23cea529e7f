"""Comparisons of what the sites and the receiver have with the model. A difference raises `AssertionError`."""

import collections
import itertools

from botocore.exceptions import ClientError
from lib.cluster import wait_until
from lib.inventory import CUSTOMER_KEY

from .sites import HANG_SECONDS, HISTORY, REPLICATED, persist


def customer_key(of_object, prefix=""):
    """The parameters of SSE-C for an object; `prefix` is "CopySource" for the source of a copy."""
    return {prefix + name: value for name, value in CUSTOMER_KEY.items() if of_object.has_customer_key}


def read(s3, place, candidates):
    """Returns the candidate that equals the object, None for no object, and otherwise a description of the object."""
    for key in customer_keys(candidates):
        try:
            answer = s3.get_object(**place, **key)
            body = answer["Body"].read()
            tags = s3.get_object_tagging(**place)["TagSet"] if answer.get("TagCount") else []
        except ClientError as error:
            # A request for tags gets 405 if the object has just been hidden by a delete marker.
            if error.response["Error"]["Code"] in ("NoSuchKey", "MethodNotAllowed"):
                return None
            if error.response["ResponseMetadata"]["HTTPStatusCode"] == 400:
                continue
            raise
        found = "".join(tag["Value"] for tag in tags), bool(key), body
        equal = (it for it in candidates if it and (it.tag, it.has_customer_key, it.body) == found)
        return next(equal, f"{len(body)} other bytes or the tags {tags}")
    return "an object under another key"


def customer_keys(candidates):
    return [{}] + [customer_key(it) for it in candidates if it and it.has_customer_key][:1]


def listed(s3, bucket, prefix):
    """The size of each object by its key without the prefix."""
    pages = persist(lambda: list(s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)))
    return {entry["Key"].removeprefix(prefix): entry["Size"] for page in pages for entry in page.get("Contents", [])}


def differences(s3, folder):
    """Reads and lists a folder, and returns a text for each name that the model does not explain."""
    found = {name: persist(lambda: read(s3, folder.at(name), folder.possible(name))) for name in folder.names}
    wrong = [
        f"{name} is {it}, not {folder.possible(name)}" for name, it in found.items() if it not in folder.possible(name)
    ]
    wrong += [
        f"the move of {source} has lost it"
        for source, target in folder.moves.items()
        if not found[source] and found[target] != folder.undecided[target]
    ]
    sizes = listed(s3, folder.bucket, folder.prefix)
    return wrong + [
        f"{name} is listed with the size {sizes.get(name)}"
        for name in {*sizes, *folder.names}
        if sizes.get(name) not in {it and it.size for it in folder.possible(name)}
    ]


def check(s3, folder):
    wrong = differences(s3, folder)
    assert not wrong, f"{folder}: {wrong}"


def versions(s3, folder):
    """By name, the sizes of its versions, oldest first."""
    paginator = s3.get_paginator("list_object_versions")
    pages = persist(lambda: list(paginator.paginate(Bucket=folder.bucket, Prefix=folder.prefix)))
    sizes = collections.defaultdict(list)
    for entry in itertools.chain(*(page.get("Versions", []) for page in pages)):
        sizes[entry["Key"].removeprefix(folder.prefix)].insert(0, entry["Size"])
    return sizes


def wrong_versions(s3, folder):
    """The names that do not have exactly one version for each acknowledged write."""
    if folder.bucket != HISTORY or folder.is_deleted:
        return []
    found = versions(s3, folder)
    written = {
        name: [it.size for event, it in folder.changes[name] if event == "ObjectCreated"] for name in folder.names
    }
    return [
        f"{name} has the versions {found[name]}, not {sizes}"
        for name, sizes in written.items()
        if name not in folder.undecided and found[name] != sizes
    ]


def check_both_sites(sites, folder):
    """Checks a folder that no client changes any more. The second site may take time to catch up."""
    check(sites.here, folder)
    assert not (wrong := wrong_versions(sites.here, folder)), f"{folder}: {wrong}"
    if folder.bucket in REPLICATED:
        eventually_none(
            lambda: differences(sites.there, folder) + wrong_versions(sites.there, folder), f"second {folder}"
        )
    sites.count("checked: folders")


def eventually_none(find, subject):
    """Waits until `find` returns no differences."""
    try:
        wait_until(lambda: not find(), "", HANG_SECONDS)
    except AssertionError:
        assert not (wrong := find()), f"{subject}: {wrong[:10]}"


def check_ledger(s3, bucket):
    """The ledger has consecutive numbers at every instant, so a consistent snapshot of it has no gap."""
    numbers = sorted(map(int, listed(s3, bucket, "ledger/")))
    assert all(b == a + 1 for a, b in itertools.pairwise(numbers)), f"the ledger of {bucket} has a gap: {numbers}"
    return len(numbers)


def missing_events(receiver, folders):
    """The keys whose events, in the order of their sequencers, are not exactly their acknowledged changes."""
    events = collections.defaultdict(list)
    for event in sorted(receiver.events(), key=lambda event: event.sequencer):
        kind = event.name.split(":")[0].replace("LifecycleExpiration", "ObjectRemoved")
        events[event.bucket, event.key].append((kind, event.object["size"]))
    wrong = []
    for folder in folders:
        for name, changes in folder.changes.items():
            found = events[folder.bucket, folder.prefix + name]
            expected = [(kind, it.size if it else 0) for kind, it in changes]
            # An undecided request may add further events. The deletion of the folder adds some, one for each version.
            further = set() if name in folder.undecided else set(found[len(expected) :])
            is_removed = folder.is_deleted and name not in folder.undecided and changes and changes[-1][1]
            allowed = {("ObjectRemoved", 0)} if folder.is_deleted else set()
            if found[: len(expected)] != expected or further - allowed or is_removed and not further:
                wrong.append(f"{folder}{name} has the events {found}, not {expected}")
    return wrong
