"""CRC-64/NVME by instructions of 64-bit ARM processors, compiled by Swift's clang and run by qemu."""

import shutil
from pathlib import Path

import pytest
from conftest import REPOSITORY, output


@pytest.mark.parametrize("processor", ["max", "cortex-a53"])
def test_checksums_of_arm64(tmp_path, processor):
    sources = REPOSITORY / "Sources/C/CChecksum"
    clang = Path(shutil.which("swift")).resolve().with_name("clang")
    objects = []
    for file in [sources / "crc64nvme.c", Path(__file__).with_name("checksums.c")]:
        objects.append(tmp_path / (file.name + ".o"))
        output(
            clang,
            "--target=aarch64-linux-gnu",
            "-isystem",
            "/usr/aarch64-linux-gnu/include",
            "-O2",
            "-Wall",
            "-Werror",
            "-I",
            sources / "include",
            "-c",
            file,
            "-o",
            objects[-1],
        )
    program = tmp_path / "checksums"
    output("aarch64-linux-gnu-gcc", "-static", *objects, "-o", program)
    assert output("qemu-aarch64-static", "-cpu", processor, program) == "equal\n"
