// The sign-in: by a key, or through a provider (code flow with PKCE).

import { call } from "./api.js";
import { button, field, form, h, notice, show, stack } from "./dom.js";

/** Under this name the tab keeps a sign-in while the browser is at the provider. */
const PENDING = "triolet.sign-in";

async function goToProvider(role) {
    const redirect_uri = `${location.origin}/`;
    const path = `/api/providers/${encodeURIComponent(role)}?${new URLSearchParams({ redirect_uri })}`;
    const { url, state, verifier } = await call("GET", path);
    sessionStorage.setItem(PENDING, JSON.stringify({ role, redirect_uri, state, verifier, page: location.hash }));
    location.assign(url);
}

/** Resolves to the token of a new session if a provider has sent the browser here. */
export async function finishSignIn() {
    const answer = new URLSearchParams(location.search);
    if (!answer.has("state")) return;
    const { state, page = "", ...pending } = JSON.parse(sessionStorage.getItem(PENDING)) ?? {};
    sessionStorage.removeItem(PENDING);
    history.replaceState(null, "", `/${page}`);
    if (state !== answer.get("state")) throw new Error("This tab has not begun that sign-in. Sign in again.");
    if (!answer.has("code")) throw new Error(`The provider has refused the sign-in: ${answer.get("error")}.`);
    return (await call("POST", "/api/provider-session", { ...pending, code: answer.get("code") })).token;
}

/** A button for each role that signs in. They arrive later, since the root key must not wait for a quorum. */
function providers() {
    const list = stack();
    const choice = ({ role, issuer }) => button(`Continue with ${issuer} as ${role}`, () => goToProvider(role));
    call("GET", "/api/providers").then(({ providers }) => show(list, providers.map(choice)), () => {});
    return list;
}

/** The form, with an optional message; `signedIn` gets the report of the new session. */
export function signIn(message, signedIn) {
    const fields = [
        h("h1.row", null, h("img", { src: "/web/icon.svg", alt: "", width: 28, height: 28 }), "Sign in to Triolet"),
        message && notice("warn", message),
        !isSecureContext &&
        notice("warn", "This connection is not encrypted: others on the network can read what you enter."),
        providers(),
        field("Access key", { name: "access_key", required: true, autocomplete: "username" }),
        field("Secret key", { name: "secret_key", type: "password", required: true, autocomplete: "current-password" }),
        field("Admin token", {
            name: "admin_token",
            type: "password",
            hint: "Optional. It opens the pages of the cluster, its keys and its nodes.",
        }),
    ];
    return h(
        "div.card.signin",
        null,
        form(fields, h("button.primary", null, "Sign in"), async (values) => {
            signedIn(
                await call("POST", "/api/session", {
                    access_key: values.access_key.trim(),
                    secret_key: values.secret_key,
                    admin_token: values.admin_token.trim() || undefined,
                }),
            );
        }),
    );
}
