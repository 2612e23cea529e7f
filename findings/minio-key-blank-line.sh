#!/usr/bin/env bash
# MinIO does not start with a valid private key that is followed by an empty line.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z (conda-forge, needs micromamba), Debian 12's openssl.
# Input: a key and a certificate of `openssl req`; the key's file gets a second line break at its end. RFC 7468 allows
#   white space around a PEM block, and openssl reads the file.
# Expected: MinIO serves TLS, as it does without the empty line.
# Seen: it exits with "Unable to load the TLS configuration: The private key contains additional data".
# Way around: end the file after the first line break.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
mkdir certs data
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout certs/private.key -out certs/public.crt 2>/dev/null

serve() {
    MINIO_CI_CD=1 timeout 5 conda/bin/minio server --certs-dir certs --address 127.0.0.1:19443 data 2>&1 || true
}

grep "API: https://" <<<"$(serve)"
echo >>certs/private.key
openssl pkey -in certs/private.key -noout
grep "The private key contains additional data" <<<"$(serve)"
