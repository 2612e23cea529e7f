// The sign-in form.

import { call } from "./api.js";
import { field, form, h, notice } from "./dom.js";

/** The form, with an optional message; `signedIn` gets the report of the new session. */
export function signIn(message, signedIn) {
    const fields = [
        h("h1.row", null, h("img", { src: "/web/icon.svg", alt: "", width: 28, height: 28 }), "Sign in to Triolet"),
        message && notice("warn", message),
        !isSecureContext &&
        notice("warn", "This connection is not encrypted: others on the network can read what you enter."),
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
