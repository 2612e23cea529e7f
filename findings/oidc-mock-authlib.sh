#!/usr/bin/env bash
# oidc-provider-mock installs with Authlib 1.10 and serves its discovery and its form, but then issues no code.
#
# Software: oidc-provider-mock 0.3.4 with Authlib 1.10.0, which pip selects for it, and with 1.6.12 (PyPI).
# Input: an ordinary request of the authorization code flow, confirmed in the provider's form.
# Expected: a redirect with a code, as with Authlib 1.6.12.
# Seen: AttributeError: 'FlaskOAuth2Request' object has no attribute 'redirect_uri'. A browser gets the status 500.
# Way around: install authlib<1.7 beside it.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
python3 -m venv "$directory"

authorize() {
    "$directory/bin/pip" install -q --disable-pip-version-check oidc-provider-mock==0.3.4 "authlib==$1"
    AUTHLIB_INSECURE_TRANSPORT=1 "$directory/bin/python" - 2>&1 <<'END'
import oidc_provider_mock

browser = oidc_provider_mock.app().test_client()
page = "/oauth2/authorize?response_type=code&client_id=app&scope=openid&redirect_uri=http://localhost/back"
assert browser.get(page).status_code == 200
answer = browser.post(page, data={"sub": "user"})
print(answer.status_code, answer.headers.get("Location"), answer.text[:300])
END
}

grep -o "302 http://localhost/back?code=" <<<"$(authorize 1.6.12)"
grep -m 1 "object has no attribute .*redirect_uri" <<<"$(authorize 1.10.0)"
