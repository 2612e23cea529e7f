"""An episode: one client sends random requests to a new folder, and compares each answer with the model."""

import copy
import dataclasses
import datetime

from botocore.exceptions import ClientError
from lib.cluster import wait_until
from lib.identities import NO_ROLE, Key, allow, policy
from lib.moves import MIB

from .checks import check, customer_key, listed, read
from .model import Folder, Object
from .sites import (
    CODED,
    HANG_SECONDS,
    HISTORY,
    LIBRARY,
    LIBRARY_OBJECTS,
    PLAIN,
    Unknown,
    excusing_faults,
    is_explained,
    persist,
)

NAMES = [f"{side}/k{number}" for side in "ab" for number in range(3)]
REQUESTS_MAX = 40
# A lock outlasts every freeze, so a deletion that it has refused cannot succeed when a frozen node goes on.
LOCK_SECONDS = 100
# The weights of the operations, by bucket. A bucket that is being imported has only the common ones.
COMMON = {"get": 30, "list": 10, "put": 40, "refuse": 6, "upload": 4, "copy": 20, "join": 4, "delete": 14, "tag": 10}
JOBS = {"copy_folder": 3, "move_folder": 3, "snapshot": 3, "roll_back": 4}
WEIGHTS = {
    CODED: COMMON | JOBS | {"rename": 14},
    HISTORY: COMMON | JOBS | {"lock": 4, "expire": 1, "hammer": 1},
    PLAIN: COMMON | JOBS | {"rename": 14, "expire": 1, "fork": 2},
}
OPERATIONS = {name for weights in WEIGHTS.values() for name in weights}


def refusal(call, **parameters):
    """The status of a request that has to be refused."""
    try:
        with excusing_faults():
            call(**parameters)
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


class Episode:
    """The operations are the methods in `OPERATIONS`. One that finds nothing to work on returns False."""

    def __init__(self, sites, folder, draw):
        self.sites = sites
        self.folder = folder
        self.draw = draw
        # The folder as it was when its last snapshot was created.
        self.kept = None
        rights = policy(
            allow("s3:*", folder.bucket, f"{folder}*"),
            allow("s3:Get*", f"{LIBRARY}/*"),
            allow("s3:ListBucket", LIBRARY),
        )
        sts = sites.client(sites.user, "sts")
        answer = persist(lambda: sts.assume_role(RoleArn=NO_ROLE, RoleSessionName="episode", Policy=rights))
        self.key = Key.issued(sites.first, answer)
        self.s3 = sites.client(self.key)

    def run(self, pause):
        """Ends after the first unknown outcome. `pause` waits between operations, and returns true to stop."""
        weights = WEIGHTS.get(self.folder.bucket, COMMON)
        for name in self.draw.choices(list(weights), weights.values(), k=REQUESTS_MAX):
            try:
                with excusing_faults():
                    if getattr(self, name)() is not False:
                        self.sites.count(f"done: {name}")
            except Unknown as error:
                assert is_explained(error), f"{self.folder}: {error}"
                self.sites.count(f"unknown: {name}")
                return
            if pause():
                return

    # Choices

    def new_size(self):
        """The second site keeps all versions, so those are small."""
        limits = [100, 5_000, 100_000] + [1_500_000, 9 * MIB] * (self.folder.bucket != HISTORY)
        return self.draw.randint(0, self.draw.choices(limits, [20, 20, 12, 4, 1][: len(limits)])[0])

    def new_object(self, *sizes):
        pieces = tuple((self.draw.getrandbits(48), size) for size in sizes or [self.new_size()])
        return Object(pieces, has_customer_key=self.draws_customer_key())

    def draws_customer_key(self):
        return self.folder.bucket == PLAIN and self.draw.random() < 0.2

    def encryption(self, new):
        return customer_key(new) or self.draw.choice([{}, {}, {"ServerSideEncryption": "aws:kms"}])

    def existing(self):
        """A name that has an object and that object, or None twice."""
        return self.draw.choice(sorted(self.folder.objects.items()) or [(None, None)])

    def other_name(self, name):
        return self.draw.choice([other for other in NAMES if other != name])

    def source(self):
        """The place, the object and the name of a source for a copy; one of the library has no name."""
        name, found = self.existing()
        if found and self.draw.random() < 0.8:
            return self.folder.at(name), found, name
        key, found = self.draw.choice(list(LIBRARY_OBJECTS.items())[: 2 if self.folder.bucket == HISTORY else None])
        return {"Bucket": LIBRARY, "Key": key}, found, None

    # Requests

    def get(self):
        name = self.draw.choice(NAMES)
        place, expected = self.folder.at(name), self.folder.objects.get(name)
        assert (found := persist(lambda: read(self.s3, place, [expected]))) == expected, (
            f"{place}: {found}, not {expected}"
        )
        if expected and expected.size:
            first, last = sorted(self.draw.randrange(expected.size) for _ in range(2))
            part = place | customer_key(expected) | {"Range": f"bytes={first}-{last}"}
            body = persist(lambda: self.s3.get_object(**part)["Body"].read())
            assert body == expected.body[first : last + 1], f"{part} has wrong bytes"

    def list(self):
        sizes = listed(self.s3, self.folder.bucket, self.folder.prefix)
        assert sizes == {name: it.size for name, it in self.folder.objects.items()}, f"{self.folder} lists {sizes}"

    def put(self, name=None, **more):
        name, new = name or self.draw.choice(NAMES), self.new_object()
        if name not in self.folder.objects and self.draw.random() < 0.5:
            more["IfNoneMatch"] = "*"
        with self.folder.changing({name: new}):
            return self.s3.put_object(**self.folder.at(name), Body=new.body, **self.encryption(new), **more)

    def refuse(self):
        """Neither a write with a false condition nor one outside the rights of the session may succeed."""
        name, found = self.existing()
        if not found:
            return False
        assert refusal(self.s3.put_object, **self.folder.at(name), IfMatch=f'"{"0" * 32}"') == 412
        assert refusal(self.s3.put_object, Bucket=LIBRARY, Key=name) == 403

    def complete(self, name, new, send_parts):
        place = self.folder.at(name) | customer_key(new)
        place["UploadId"] = self.s3.create_multipart_upload(**place)["UploadId"]
        parts = [{"PartNumber": number, "ETag": etag} for number, etag in enumerate(send_parts(place), 1)]
        with self.folder.changing({name: new}):
            self.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})

    def upload(self):
        new = self.new_object(*[5 * MIB] * (self.folder.bucket != HISTORY), self.new_size())
        bodies = [Object((piece,)).body for piece in new.pieces]
        self.complete(
            self.draw.choice(NAMES),
            new,
            lambda place: [
                self.s3.upload_part(**place, PartNumber=number, Body=body)["ETag"]
                for number, body in enumerate(bodies, 1)
            ],
        )

    def join(self):
        """Builds an object from a part copy, and from a further part if that is large enough."""
        source, found, name = self.source()
        last = self.new_object()
        has_last = 5 * MIB <= found.size < 12 * MIB
        new = dataclasses.replace(last, pieces=found.pieces + last.pieces * has_last)

        def send_parts(place):
            copied = self.s3.upload_part_copy(
                **place, PartNumber=1, CopySource=source, **customer_key(found, "CopySource")
            )
            yield copied["CopyPartResult"]["ETag"]
            if has_last:
                yield self.s3.upload_part(**place, PartNumber=2, Body=last.body)["ETag"]

        self.complete(self.other_name(name), new, send_parts)

    def copy(self):
        source, found, name = self.source()
        target, new = self.other_name(name), dataclasses.replace(found, has_customer_key=self.draws_customer_key())
        mode = self.draw.choice(["automatic", "independent"])

        def ask_for_mode(params, **_):
            params["headers"]["x-triolet-copy-mode"] = mode

        self.s3.meta.events.unregister("before-call.s3.CopyObject", unique_id="mode")
        self.s3.meta.events.register("before-call.s3.CopyObject", ask_for_mode, unique_id="mode")
        keys = self.encryption(new) | customer_key(found, "CopySource")
        with self.folder.changing({target: new}):
            self.s3.copy_object(**self.folder.at(target), CopySource=source, **keys)

    def rename(self):
        name, found = self.existing()
        if not found:
            return False
        target = self.other_name(name)
        with self.folder.changing({name: None, target: found}, moves={name: target}):
            self.s3.rename_object(**self.folder.at(target), RenameSource=f"/{self.folder}{name}")

    def delete(self):
        name, found = self.existing()
        if not found:
            return False
        with self.folder.changing({name: None}):
            self.s3.delete_object(**self.folder.at(name))

    def tag(self):
        name, found = self.existing()
        if not found:
            return False
        new = dataclasses.replace(found, tag=str(self.draw.getrandbits(40)))
        with self.folder.changing({name: new}, "ObjectTagging"):
            tags = {"TagSet": [{"Key": "t", "Value": new.tag}]}
            self.s3.put_object_tagging(**self.folder.at(name), Tagging=tags)

    def hammer(self):
        """Gives one key so many versions that the old ones are archived."""
        name = self.draw.choice(NAMES)
        for _ in range(12):
            self.put(name)

    def lock(self):
        name = self.draw.choice(NAMES)
        until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=LOCK_SECONDS)
        version = self.put(name, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)["VersionId"]
        if until - datetime.datetime.now(datetime.UTC) < datetime.timedelta(seconds=LOCK_SECONDS - 5):
            return False
        assert refusal(self.s3.delete_object, **self.folder.at(name), VersionId=version) == 403

    def expire(self):
        """Writes an object that a lifecycle rule deletes."""
        name, new = f"expiring-{self.draw.getrandbits(32)}", Object(((0, 100),), tag="expire")
        with self.folder.changing({name: new}):
            self.s3.put_object(**self.folder.at(name), Body=new.body, Tagging="t=expire")
        with self.folder.changing({name: None}):
            place = self.folder.at(name)
            wait_until(lambda: not persist(lambda: read(self.s3, place, [new])), f"{place} stays", HANG_SECONDS)

    # Jobs

    def transfer(self, verb):
        source, target = self.draw.sample("ab", 2)
        moves = {name: target + name[1:] for name in self.folder.objects if name.startswith(f"{source}/")}
        if not moves:
            return False
        new = {moved: self.folder.objects[name] for name, moved in moves.items()}
        moves = moves if verb == "mv" else {}
        with self.folder.changing(new | dict.fromkeys(moves), moves=moves):
            self.sites.job(self.key, verb, "--recursive", f"s3://{self.folder}{source}", f"s3://{self.folder}{target}")

    def copy_folder(self):
        return self.transfer("cp")

    def move_folder(self):
        return self.transfer("mv")

    def snapshot(self):
        name = f"s{self.draw.getrandbits(48):x}"
        self.folder.snapshots.append(name)
        self.sites.command("snapshot", "create", self.folder.bucket, "--name", name)
        self.kept = copy.deepcopy(self.folder)

    def kept_in(self, bucket):
        """What the last snapshot has of the folder, under the name of another bucket."""
        return Folder(bucket, self.folder.prefix, self.kept.objects)

    def roll_back(self):
        if not self.kept:
            return False
        folder, snapshot = self.folder, self.kept.snapshots[-1]
        check(self.sites.here, self.kept_in(f"{folder.bucket}--{snapshot}"))
        touched = [name for name in folder.names if folder.changes[name] != self.kept.changes[name]]
        old = {name: self.kept.objects.get(name) for name in touched}
        old = {name: it for name, it in old.items() if it or name in folder.objects}
        # The model does not say whether a rollback writes a key again that has got an equal object.
        if not old or any(it == folder.objects.get(name) for name, it in old.items()):
            return False
        with folder.changing(old):
            self.sites.command(
                "snapshot", "rollback", folder.bucket, snapshot, "--prefix", folder.prefix, "--no-undo", "--yes"
            )
        self.kept = None

    def fork(self):
        if not self.kept:
            return False
        fork = f"fork-{self.draw.getrandbits(48):x}"
        self.folder.forks.append(fork)
        self.sites.command("fork", "create", self.folder.bucket, fork, "--snapshot", self.kept.snapshots[-1])
        check(self.sites.here, self.kept_in(fork))
