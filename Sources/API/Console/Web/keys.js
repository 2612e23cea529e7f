// The page Keys: access keys, and the grants of their users.

import { call, session } from "./api.js";
import { clientSettings } from "./buckets.js";
import {
    badge,
    button,
    card,
    copyable,
    dialog,
    field,
    h,
    heading,
    muted,
    name,
    notice,
    row,
    show,
    stack,
    table,
} from "./dom.js";
import { time } from "./format.js";

const PERMISSIONS = ["read", "write", "backup", "snapshots", "owner"];
const address = (key) => `/v1/keys/${encodeURIComponent(key.id)}`;

/** Creates a key, and shows its secret. With `user` the dialog offers that user its first key. */
export async function createKey(page, user) {
    let created;
    const fields = [
        field("User", {
            name: "user",
            required: true,
            value: user,
            hint: "A new name creates a user. A key has the permissions of its user.",
        }),
        field("Label", { name: "name", hint: "Optional: what the key is for." }),
        field("Expiry", { name: "expires", type: "datetime-local", hint: "Optional." }),
        field("Policy", { name: "policy", rows: 3, hint: "Optional JSON. The key may do only what this allows, too." }),
    ];
    const submit = async ({ user, name, expires, policy }) =>
        created = await call("POST", "/v1/keys", {
            user,
            name: name || undefined,
            expires: expires ? new Date(expires) / 1000 : undefined,
            policy: policy.trim() || undefined,
        });
    const offer = user && muted("The user exists now. It needs a key to sign in, and to connect a client.");
    if (!await dialog("Create a key", [offer, fields], { action: "Create", submit, dismissal: user && "Not now" })) {
        return;
    }
    await dialog("The new key", [
        notice("warn", "Store the secret key now. It is not shown again."),
        copyable("Access key", created.key.id),
        copyable("Secret key", created.secret_key),
        h(
            "details",
            null,
            h("summary", null, "Client settings"),
            stack(clientSettings(created.key.id, created.secret_key)),
        ),
    ]);
    page.reload();
}

async function remove(page, key) {
    const loss = [
        h(
            "p",
            null,
            "Within five seconds its clients are refused, and its sessions, jobs and share links end. The buckets and objects of ",
            name(key.user.name),
            " stay.",
        ),
        key.id === session.access_key && notice("warn", "You are signed in with this key."),
    ];
    const submit = () => call("DELETE", address(key));
    if (await dialog(`Delete the key ${key.id}?`, loss, { action: "Delete", submit, isDangerous: true })) page.reload();
}

/** A table of all buckets, in which each box grants or revokes one permission at once. */
async function grants(key) {
    const [report, { buckets }] = await Promise.all([call("GET", address(key)), call("GET", "/v1/buckets")]);
    const outcome = stack();
    function box(bucket, permission) {
        async function onchange({ target }) {
            const path = `${address(key)}/grants/${bucket}`;
            const isGrant = target.checked;
            try {
                await (isGrant
                    ? call("PUT", path, { [permission]: true })
                    : call("DELETE", `${path}?permissions=${permission}`));
                show(outcome, notice("good", `${isGrant ? "Granted" : "Revoked"} ${permission} on ${bucket}.`));
            } catch (error) {
                target.checked = !isGrant;
                show(outcome, notice("bad", error.message));
            }
        }
        const checked = Boolean(report.grants?.find((grant) => grant.bucket === bucket)?.[permission]);
        return h("input", { type: "checkbox", checked, "aria-label": `${permission} ${bucket}`, onchange });
    }
    const line = (bucket) => [
        [bucket.name, " ", bucket.owner.id === key.user.id && badge("owns it")],
        ...PERMISSIONS.map((permission) => box(bucket.name, permission)),
    ];
    await dialog(["Grants of ", name(key.user.name)], [
        muted(
            "Read lists and downloads; write uploads and deletes; backup includes both, sets locks and deletes unlocked versions; snapshots extends reading to those; owner includes all, whatever their boxes say, and also changes the settings. A change applies at once.",
        ),
        buckets.length
            ? table(
                ["Bucket|name", "Read|fit", "Write|fit", "Backup|fit", "Snapshots|fit", "Owner|fit"],
                buckets.map(line),
            )
            : muted("There is no bucket yet."),
        outcome,
    ]);
}

export async function keys(page) {
    const title = heading("Keys", button("Create key", () => createKey(page), { style: "primary" }));
    page.show(title);
    const line = (key) => [
        [
            name(key.user.name),
            " ",
            key.source !== "cluster" && badge(key.source === "root" ? "all permissions" : "users file"),
        ],
        [
            h("code", null, key.id),
            " ",
            key.policy && badge("narrowed"),
            key.disabled && badge("disabled"),
            key.expires && muted(key.expires * 1000 < Date.now() ? "Expired " : "Expires ", time(key.expires)),
        ],
        name(key.name),
        key.created && time(key.created),
        row(
            key.source !== "root" && button("Grants", () => grants(key), { label: `Grants of ${key.user.name}` }),
            key.source === "cluster" &&
                button("Delete", () => remove(page, key), { style: "danger", label: `Delete key ${key.id}` }),
        ),
    ];
    const { keys } = await call("GET", "/v1/keys");
    page.show(
        title,
        card(
            null,
            table(["User|name", "Access key|name", "Label|name wide", "Created|fit wide", "|fit"], keys.map(line)),
            keys.length === 1 && muted("Give each program a key of its own, with grants for its buckets only."),
        ),
    );
}
