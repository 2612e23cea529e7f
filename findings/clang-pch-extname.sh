#!/usr/bin/env bash
# A precompiled header silently drops the prefix that swift-nio-ssl gives to the functions of BoringSSL.
#
# Software: swift-nio-ssl 2.37.6, clang 21.0.0 of Swift 6.3.1.
# Input: one source file of BoringSSL, with BoringSSL's base header included first: as text, and precompiled.
# Expected: the same symbols, as from every precompiled header.
# Seen: CNIOBoringSSL_RC4 with the text, and RC4 with the precompiled header, without a warning. The prefix comes from
#   "#pragma redefine_extname", which clang forgets for functions that are declared after the precompiled header.
#   The bare name is also that of OpenSSL's function.
# Way around: undefine __PRAGMA_REDEFINE_EXTNAME in the header; BoringSSL then renames with macros.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
git clone --quiet -c advice.detachedHead=false --branch 2.37.6 https://github.com/apple/swift-nio-ssl
sources=swift-nio-ssl/Sources/CNIOBoringSSL
clang=("$(dirname "$(realpath "$(command -v swiftc)")")/clang" -std=c++17 -I "$sources/include")

symbol() {
    "${clang[@]}" "$@" -c "$sources/crypto/rc4/rc4.cc" -o rc4.o
    nm rc4.o | awk '/RC4$/ { print $3 }'
}

echo '#include <CNIOBoringSSL_base.h>' >base.hh
"${clang[@]}" base.hh -o precompiled
seen="text: $(symbol -include base.hh), precompiled: $(symbol -include-pch precompiled)"
echo "$seen"
[ "$seen" = "text: CNIOBoringSSL_RC4, precompiled: RC4" ]
