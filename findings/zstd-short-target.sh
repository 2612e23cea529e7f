#!/usr/bin/env bash
# libzstd refuses a target that its output would fit, and a refusal leaves the context unable to take parameters.
#
# Software: libzstd 1.5.4 (Debian 12), called through Python's ctypes.
# Input: ZSTD_compress2 of a text, into a target of exactly the size that the same call has produced before. A store
#   that keeps a block only if it shrinks passes such short targets on purpose.
# Expected: the call succeeds; and after any call of this one-shot function the context takes parameters.
# Seen: "Destination buffer is too small". ZSTD_CCtx_setParameter for the checksum flag then returns "Operation not
#   authorized at current processing stage", while the compression level is accepted.
# Way around: leave some bytes of room, and call ZSTD_CCtx_reset before setting parameters.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
apt-get -o APT::Sandbox::User="$(id -un)" download -qq 'libzstd1=1.5.4*'
dpkg-deb -x libzstd1_*.deb .

python3 - usr/lib/*/libzstd.so.1 <<'PYTHON'
import sys
from ctypes import CDLL, c_char_p, c_size_t, c_void_p, create_string_buffer

LEVEL, CHECKSUM = 100, 201
zstd = CDLL("./" + sys.argv[1])
zstd.ZSTD_createCCtx.restype, zstd.ZSTD_getErrorName.restype = c_void_p, c_char_p
zstd.ZSTD_compress2.restype = zstd.ZSTD_CCtx_setParameter.restype = c_size_t
context, target = c_void_p(zstd.ZSTD_createCCtx()), create_string_buffer(100_000)
text = " ".join(f"line {number} of {number * number}" for number in range(1_000)).encode()


def compress(room):
    return zstd.ZSTD_compress2(context, target, c_size_t(room), text, c_size_t(len(text)))


def name(result):
    return zstd.ZSTD_getErrorName(c_size_t(result)).decode()


size = compress(100_000)
seen = [name(compress(size))] + [name(zstd.ZSTD_CCtx_setParameter(context, flag, 1)) for flag in (LEVEL, CHECKSUM)]
print(f"{size} bytes into {size}:", seen)
assert seen == ["Destination buffer is too small", "No error detected", "Operation not authorized at current processing stage"]
PYTHON
