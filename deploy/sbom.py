#!/usr/bin/env python3
"""Writes the software bill of materials of a package, in the format CycloneDX 1.5.

    deploy/sbom.py PACKAGE.deb > triolet.cdx.json

It lists what is linked into the program (Package.swift, RocksDB, the Swift runtime, and the C libraries that packages
contain) and the Debian packages that it needs. Run it where the program was built: the sources are in
.build/checkouts.
"""

import hashlib
import json
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ROOT / ".build/checkouts"


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def component(name, version, purl=None, licence="Apache-2.0"):
    found = {"type": "library", "name": name, "version": version}
    if licence:
        found["licenses"] = [{"license": {"id": licence}}]
    if purl:
        found["purl"] = f"{purl}@{version}"
        found["bom-ref"] = found["purl"]
    return found


def swift_packages():
    text = (ROOT / "Package.swift").read_text()
    for url, version in re.findall(r'\.package\(url: "([^"]+)", exact: "([^"]+)"', text):
        address = url.removeprefix("https://").removesuffix(".git")
        yield component(address.split("/")[-1], version, f"pkg:swift/{address}")


def libraries():
    """C libraries inside Swift packages, RocksDB, and the runtime of Swift."""
    yield component(
        "rocksdb", output("dpkg-query", "-W", "-f", "${Version}", "librocksdb-dev"), "pkg:deb/debian/rocksdb"
    )
    commit = (SOURCES / "swift-nio-ssl/Sources/CNIOBoringSSL/hash.txt").read_text()
    yield component("boringssl", re.search(r"[0-9a-f]{40}", commit)[0])
    header = (SOURCES / "swift-nio/Sources/CNIOLLHTTP/include/c_nio_llhttp.h").read_text()
    numbers = [re.search(rf"LLHTTP_VERSION_{part} (\d+)", header)[1] for part in ("MAJOR", "MINOR", "PATCH")]
    yield component("llhttp", ".".join(numbers), licence="MIT")
    header = (SOURCES / "swift-nio-extras/Sources/CNIOExtrasZlib/include/nioextras-zlib.h").read_text()
    yield component("zlib", re.search(r'ZLIB_VERSION "([^"]+)"', header)[1], licence="Zlib")
    version = re.search(r"Swift version (\S+)", output("swift", "--version"))[1]
    yield component("swift-runtime", version)


def debian_packages(package):
    """The installed versions of what the package depends on."""
    release = re.search(r'VERSION_ID="(\d+)"', Path("/etc/os-release").read_text())[1]
    for alternatives in output("dpkg-deb", "-f", package, "Depends").split(","):
        name = alternatives.split("|")[0].split("(")[0].strip()
        found = subprocess.run(["dpkg-query", "-W", "-f", "${Version}", name], capture_output=True, text=True)
        item = component(name, found.stdout or "any", f"pkg:deb/debian/{name}", licence=None)
        item["properties"] = [{"name": "debian:release", "value": release}]
        yield item


def main(package):
    version = output("dpkg-deb", "-f", package, "Version").strip()
    digest = hashlib.sha256(Path(package).read_bytes()).hexdigest()
    print(
        json.dumps(
            {
                "bomFormat": "CycloneDX",
                "specVersion": "1.5",
                "version": 1,
                "metadata": {
                    "component": {
                        "type": "application",
                        "name": "triolet",
                        "version": version,
                        "licenses": [{"license": {"id": "Apache-2.0"}}],
                        "hashes": [{"alg": "SHA-256", "content": digest}],
                    },
                },
                "components": [*swift_packages(), *libraries(), *debian_packages(package)],
            },
            indent=2,
        )
    )


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
