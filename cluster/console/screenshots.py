"""Takes the pictures of docs/operate/console.md: `cluster/test screenshots`.

With a folder as its argument it writes every page there instead: wide and narrow, light and dark, empty, full and degraded.
"""

import json
import random
import sys
import tempfile
import threading
import time
from pathlib import Path

from lib.browser import Console, address, admin_token, chromium, new_key, root_key
from lib.cluster import BINARY, REPOSITORY, enable_acls, started

DOCUMENTED = {
    "full-overview-wide-light": "overview",
    "full-browse-wide-light": "browse",
    "full-plan-wide-light": "plan",
    "full-object-wide-dark": "object",
    "degraded-overview-wide-dark": "degraded",
    "degraded-nodes-narrow-light": "nodes",
}
PAGES = {
    "overview": ({}, "nodes up"),
    "buckets": ({}, "rclone|Created"),
    "keys": ({}, "all permissions"),
    "events": ({}, "Webhooks"),
    "remotes": ({}, "Other S3 stores"),
    "imports": ({}, "Imports"),
    "replication": ({}, "Buckets"),
    "access": ({}, "built in"),
    "nodes": ({}, "Members"),
    "jobs": ({}, "Repair and scrub"),
}
OF_BUCKET = {
    "browse": ({"bucket": "projects", "prefix": "triolet/"}, "README"),
    "settings": ({"bucket": "projects"}, "Save policy"),
    "object": ({"bucket": "projects", "key": "triolet/copy-time.svg"}, "Versions"),
}
everything = Path(sys.argv[1]) if len(sys.argv) > 1 else None


def fill(cluster):
    s3 = cluster.s3(1)
    for bucket in ("backups", "projects", "website"):
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket="projects", VersioningConfiguration={"Status": "Enabled"})
    rule = {"Status": "Enabled", "Filter": {"Prefix": ""}, "NoncurrentVersionExpiration": {"NoncurrentDays": 30}}
    s3.put_bucket_lifecycle_configuration(Bucket="projects", LifecycleConfiguration={"Rules": [rule]})
    enable_acls(s3, "website")
    s3.put_bucket_acl(Bucket="website", ACL="public-read")
    for file in [*REPOSITORY.glob("*.md"), *REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob("deploy/*.yaml")]:
        s3.upload_file(file, "projects", f"triolet/{file.relative_to(REPOSITORY)}")
    for _ in range(2):
        s3.upload_file(
            REPOSITORY / "docs/reports/copy-time.svg",
            "projects",
            "triolet/copy-time.svg",
            {"ContentType": "image/svg+xml", "Metadata": {"source": "cluster/bench"}, "Tagging": "state=final"},
        )
    s3.upload_file(BINARY, "backups", "monday")
    for day in ("tuesday", "wednesday", "thursday"):
        s3.copy_object(Bucket="backups", Key=day, CopySource="backups/monday")
    cluster.command("quota", "set", "--bucket", "backups", "--bytes", "1GiB")
    new_key(cluster, "restic")


def load(cluster, stop):
    s3 = cluster.s3(2)
    while not stop.wait(0.02 + 0.04 * abs(time.time() % 30 / 15 - 1)):
        s3.get_object(Bucket="backups", Key="monday", Range=f"bytes=0-{random.randrange(1 << 19)}")["Body"].read()
        if random.random() < 0.3:
            s3.put_object(Bucket="website", Key="status.json", Body=json.dumps(list(range(30_000))))


def photograph(browser, cluster, state, pages):
    for size, viewport in {"wide": {"width": 1200, "height": 640}, "narrow": {"width": 390, "height": 700}}.items():
        for scheme in ("light", "dark"):
            tab = Console(browser, address(cluster), viewport=viewport, color_scheme=scheme)

            def save(page):
                name = f"{state}-{page}-{size}-{scheme}"
                assert tab.page.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"{name} is too wide"
                if everything or name in DOCUMENTED:
                    path = (
                        everything / f"{name}.png"
                        if everything
                        else REPOSITORY / f"docs/operate/console/{DOCUMENTED[name]}.png"
                    )
                    tab.page.screenshot(path=path, full_page=page != "plan")

            if state == "empty":
                tab.page.goto(tab.origin)
                tab.sees("Secret key")
                save("signin")
            tab.sign_in(root_key(cluster), admin_token(cluster))
            for page, (parameters, text) in pages.items():
                tab.open(page, **parameters)
                tab.sees(text)
                save(page)
                if page == "browse":
                    tab.check("Select docs/")
                    tab.click("Copy")
                    tab.fill(**{"Target bucket": "backups"})
                    tab.click("Show plan")
                    tab.sees(r"\d+ objects, ")
                    save("plan")
                    tab.click("Copy")
                    tab.sees("Done")
            assert tab.errors == [], tab.errors
            tab.context.close()


with tempfile.TemporaryDirectory() as directory, chromium() as browser:
    for cluster in started(Path(directory), nodes=4):
        photograph(browser, cluster, "empty", PAGES)
        fill(cluster)
        stop = threading.Event()
        threading.Thread(target=load, args=(cluster, stop), daemon=True).start()
        time.sleep(10 if everything else 100)
        photograph(browser, cluster, "full", PAGES | OF_BUCKET)
        # The node that joins has no free space, so that the migration waits.
        cluster.environment = {"TRIOLET_TUNING_DISK_RESERVE": "1TiB"}
        cluster.add_waiting(5)
        cluster.command("layout", "add", f"127.0.0.1:{cluster.peer_port(5)}", "--wait", "1s", check=False)
        cluster.kill(4)
        photograph(browser, cluster, "degraded", PAGES)
        stop.set()
print("screenshots: written")
