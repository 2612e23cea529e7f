# Functions that `cluster/test` and the files of cluster/steps share.
#
# A step has its description in the first line, adds its Debian packages to `packages`, and defines `run`.
# It may enter a Python environment in `requirements`, to have it installed while earlier steps run.

# Clients connect to localhost, not through a proxy with its own certificates.
unset AWS_CA_BUNDLE CURL_CA_BUNDLE REQUESTS_CA_BUNDLE
# Many images set this variable, with which each start of aws-cli would compile its sources again.
unset PYTHONDONTWRITEBYTECODE

passed_steps=()
logs=.build-clients/logs
venv=.build-clients/venv
# Container images, Kubernetes and release programs, also those of earlier releases, are kept here for all clones.
cache=${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/triolet
client_packages=(curl netbase openssl procps rclone restic s3cmd)
container_packages=(build-essential buildah debhelper fakeroot lintian mmdebstrap podman runc)
# With these options of pytest a test fails after ten minutes, and the stacks of its threads are printed.
hang_limit=(-o faulthandler_timeout=600 -o faulthandler_exit_on_timeout=true --max-worker-restart 0)

refuse() {
    echo "test: $*" >&2
    exit 2
}

# Ends the run unless this process may create namespaces and open the given devices.
require_privileges() {
    local device cure="run it as root on a machine of its own, or in a container with --privileged"
    unshare --mount --net true 2>/dev/null || refuse "the step $step needs the right to mount: $cure"
    for device in "$@"; do
        { [ -c "$device" ] && true <"$device"; } 2>/dev/null || refuse "the step $step cannot open $device: $cure"
    done
}

# check NAME COMMAND...: runs a command that counts as one test. If it is a function, `set -e` does not apply in it.
check() {
    local started=$SECONDS
    "${@:2}" || return
    echo "passed: $1 ($((SECONDS - started)) s)"
}

# in_parallel COUNT FUNCTION: calls a function with the words of each line of standard input, COUNT calls at a time.
# The output of a call is printed in one piece when it ends. Fails if any call has failed.
in_parallel() {
    # shellcheck disable=SC2016
    xargs -P "$1" -L 1 bash -o pipefail -c "$(declare -f; declare -p logs)"'
        status=0
        output=$("$@" 2>&1) || status=1
        flock "$logs" cat <<<"$output"
        exit $status' - "$2"
}

# Prints the 20 slowest tests in a log of `check` and Swift Testing. pytest prints its own (.pytest.ini).
print_slowest() {
    sed -nE -e 's/^passed: (.*) \(([0-9]+) s\)$/\2 \1/p' -e '/ Test (run with|case) /d' \
        -e 's/^[^ ]+ +Test (.*) passed after ([0-9.]+) seconds.*/\2 \1/p' "$1" |
        LC_ALL=C sort -rn |
        awk 'NR == 1 { print "The slowest:" } NR <= 20 { time = $1; $1 = ""; printf "%7.1f s %s\n", time, $0 }'
}

# Prints the numbers of passed and of failed tests in a log of `check`, Swift Testing and pytest.
count_tests() {
    awk '/^passed: / { passed++ }
        # Swift Testing cuts a line at a zero byte in an argument, so the next line continues it.
        { sub(/^◇ .*✔ Test /, "✔ Test ") }
        /^[^ ]+ +Test / && !/ Test (run with|case) / { passed += / passed after /; failed += / failed after / }
        /^(=+ )?[0-9]+ (passed|failed|error|deselected|skipped).* in [0-9.]+s/ {
            for (i = 2; i <= NF; i++) {
                if ($i ~ /^passed/) passed += $(i - 1)
                if ($i ~ /^(failed|error)/) failed += $(i - 1)
            }
        }
        END { print passed + 0, failed + 0 }' "$1"
}

# Swift Testing prints thousands of lines about tests that start, pass or are skipped. They are only in the log.
# The arguments of a test case may have line breaks.
hide_passed_tests() {
    sed --unbuffered -E -e '/^[^ ]+ +Test case passing .* started\.$/d' -e '/^◇ Test case passing /,/ started\.$/d' \
        -e '/^↳ (Testing Library Version|Target Platform): /d' \
        -e '/ Test run with /b' -e '/^[^ ]+ +(Test|Suite) .*( started\.$| skipped| passed after )/d'
}

# Succeeds if this run has passed the named step. Even a build that has nothing to do takes many seconds.
has_passed() {
    [[ " ${passed_steps[*]} " = *" $1 "* ]]
}

build_debug() {
    has_passed build || cluster/swift build --build-tests
}

# `swift test` runs this program, but first compiles all manifests again for each new set of variables.
swift_tests() {
    NO_COLOR=1 .build/debug/trioletPackageTests.xctest --testing-library swift-testing "$@"
}

build_release() {
    has_passed release || cluster/swift build -c release --product triolet
}

# Builds the simulation and the chaos runner, too.
build_all_release() {
    has_passed release || cluster/swift build -c release
}

# Runs pytest with the clients of cluster/lib/requirements.txt.
pytest() {
    cluster/venv $venv cluster/lib/requirements.txt
    $venv/bin/pytest "$@"
}

# Runs the tests of clients and operations that the arguments of pytest select.
# Tests also wait, so it takes four files at once to keep two cores busy.
test_clients() {
    pytest -q -n 4 --dist loadfile --no-loadscope-reorder "${hang_limit[@]}" "$@" cluster/clients cluster/operations
}

# Runs the program named by `simulator` as one test. For `in_parallel` the variable must be exported.
simulate() {
    check "triolet-sim $*" "$simulator" "$@"
}

# Downloads MinIO's client, which Debian 12 lacks, from the mirror that apt uses.
fetch_minio_client() {
    local mirror package=minio-client_0.0~20250403-3+b3_amd64.deb
    local hash=6f1bb1e8362275abe837ac9918861b34cdddb1756d343631dd3ac57513a28140
    if [ -x "$1/minio-client" ] || [ "$(dpkg --print-architecture)" != amd64 ]; then return 0; fi
    mirror=$(apt-get --print-uris download base-files | sed -nE "s|^'([^']+)/pool/.*|\1|p") || true
    /usr/lib/apt/apt-helper download-file \
        "${mirror:-http://deb.debian.org/debian}/pool/main/m/minio-client/$package" "$1/$package" "SHA256:$hash"
    dpkg-deb --fsys-tarfile "$1/$package" | tar -x -C "$1" --strip-components=3 ./usr/bin/minio-client
    rm "$1/$package"
}

# Selects a container storage of its own, so that the commands do not affect other containers and images of this machine.
# Images without Triolet are cached in it. Runs on one machine wait for each other: ports are fixed.
use_containers() {
    local folder=$cache/packages
    mkdir -p "$folder"
    exec {containers_lock}>"$folder.lock"
    flock "$containers_lock"

    export CONTAINERS_CONF=$PWD/cluster/packages/containers.conf CONTAINERS_STORAGE_CONF=$folder/storage.conf
    printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\nrunroot = "/run/triolet-%s"\n' \
        "$folder/storage" "$(sha256sum <<<"$folder" | cut -c1-12)" >"$CONTAINERS_STORAGE_CONF"
    podman rm --all --force --time 0 >/dev/null
    podman volume prune --force >/dev/null
    if ! cmp -s deploy/image "$folder/image"; then
        podman rmi --all --force >/dev/null
        cp deploy/image "$folder/image"
    fi
}

build_package() {
    build_release
    DPKG_DEB_COMPRESSOR_TYPE=gzip DPKG_DEB_COMPRESSOR_LEVEL=1 deploy/package --program "${TEST_BINARY:-.build/release/triolet}"
}
