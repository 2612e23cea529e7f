"""The faults. One happens at a time, and one that takes a node or a disk only after `may-stop` has allowed that."""

import shutil
import signal
import time

from lib.cluster import new_key, wait_until
from lib.faults import paused

from .sites import HANG_SECONDS, NODES, persist


class Faults:
    """Each method in `ALL` gets a random node, and returns when all processes run again."""

    def __init__(self, sites, draw):
        self.sites = sites
        self.cluster = sites.first
        self.draw = draw

    def run(self, stopped):
        while True:
            for fault in self.draw.sample(self.ALL, len(self.ALL)):
                if stopped.wait(self.draw.uniform(5, 25)):
                    return
                self.check_no_crash()
                # The counter begins anew with each process.
                assert self.cluster.total("triolet_chunks_corrupt_total") == 0, "a node has found corrupt chunks"
                node = self.draw.choice(NODES)
                print(f"{time.strftime('%T')} {fault.__name__} n{node}", flush=True)
                fault(self, node)
                self.sites.count(f"fault: {fault.__name__}")

    def check_no_crash(self):
        ended = {
            node: process.returncode for node, process in self.cluster.served.items() if process.poll() is not None
        }
        assert not ended, f"nodes have ended with these codes: {ended}"

    def linger(self):
        time.sleep(self.draw.uniform(2, 20))

    def wait_until_may_stop(self, node):
        persist(lambda: self.sites.command("may-stop", node=node))

    def start(self, *nodes):
        for node in nodes:
            self.cluster.serve(node)
        for node in nodes:
            persist(lambda: self.check_no_crash() or self.sites.command("health", node=node))

    def kill(self, node):
        self.wait_until_may_stop(node)
        self.cluster.kill(node)
        self.linger()
        self.start(node)

    def stop(self, node):
        self.wait_until_may_stop(node)
        process = self.cluster.served.pop(node)
        process.send_signal(signal.SIGTERM)
        assert process.wait(HANG_SECONDS) == 0, f"n{node} has stopped with the code {process.returncode}"
        self.start(node)

    def freeze(self, node):
        self.wait_until_may_stop(node)
        with paused(self.cluster, node):
            self.linger()

    def kill_all(self, _):
        for node in NODES:
            self.cluster.kill(node)
        self.start(*NODES)

    def lose_disk(self, node):
        """Erases a data disk while its node runs, and then adds it as a new one."""
        self.wait_until_may_stop(node)
        disk = self.draw.choice(self.cluster.disks[node])
        shutil.rmtree(disk.rename(disk.with_suffix(".lost")), ignore_errors=True)
        disk.mkdir()

        def has_failed():
            reports = persist(lambda: self.sites.report("disk", node=node, codes=(0, 3)))
            return any(it["node"] == f"n{node}" and it["state"] == "failed" for it in reports)

        wait_until(has_failed, f"the loss of {disk} is not noticed", HANG_SECONDS)
        # Without --yes the command refuses if the disk may have the only copy of some content.
        persist(lambda: self.sites.command("disk", "forget", disk, node=node))
        persist(lambda: self.sites.command("disk", "add", disk, node=node))

    def lose_node(self, node):
        """Erases all that a node has, and replaces it by a new one."""
        self.wait_until_may_stop(node)
        self.cluster.kill(node)
        for directory in self.cluster.data(node), *self.cluster.disks[node]:
            shutil.rmtree(directory)
            directory.mkdir(mode=0o700)
        self.cluster.serve(node)
        other = node % len(NODES) + 1

        def is_waiting():
            return "waiting" in self.sites.command("layout", "show", node=other, codes=(0, 3))

        wait_until(lambda: persist(is_waiting), f"the new n{node} does not wait to join", HANG_SECONDS)
        persist(lambda: self.sites.command("disk", "add", *self.cluster.disks[node], node=node))
        replace = "layout", "replace", f"n{node}", "--wait", "1s"
        persist(lambda: is_waiting() and self.sites.command(*replace, node=other))
        persist(lambda: self.sites.command("layout", "show", node=other))
        persist(lambda: self.sites.command("health", node=node))

    def rotate_key(self, _):
        """Adds a key, and deletes those that the cluster calls retired."""
        keys = persist(lambda: self.sites.report("status", codes=(0, 3)))[0].get("encryption_keys") or []
        retired = tuple(f"{key['name']} {key['version']} " for key in keys if key["state"] == "retired")
        lines = self.sites.key_file.read_text().splitlines(keepends=True)
        kept = [line for line in lines if not line.startswith(retired)]
        self.sites.count("deleted keys of encryption", len(lines) - len(kept))
        new = self.sites.key_file.with_suffix(".new")
        new.touch(0o600)
        new.write_text("".join(kept))
        new_key(new)
        new.rename(self.sites.key_file)

    def kill_second_site(self, _):
        self.sites.second.kill(1)
        self.linger()
        self.sites.second.restart(1)

    def kill_receiver(self, _):
        self.sites.receiver.kill()
        self.linger()
        self.sites.receiver.start()

    ALL = (
        [kill] * 3 + [freeze] * 3 + [stop, kill_all, lose_disk, lose_node, rotate_key, kill_second_site, kill_receiver]
    )
