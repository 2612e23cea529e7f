// Object lock: the configuration of a bucket, and the retention and legal hold of a version.

import { call, s3, s3Document, session, xml } from "./api.js";
import { button, card, dialog, facts, field, h, muted, notice } from "./dom.js";
import { bytes, count, time } from "./format.js";

const MODES = [["GOVERNANCE", "GOVERNANCE: privileged keys may bypass it"], [
    "COMPLIANCE",
    "COMPLIANCE: no key may shorten it",
]];
const FINAL =
    "A version under COMPLIANCE takes its space until its retention ends. No key and no administrator can delete it earlier.";

/** The bucket's lock configuration; null if it has none. */
async function configuration(bucket) {
    if (bucket.documents && !bucket.documents.includes("objectLock")) return null;
    const root = await s3Document("GET", bucket.name, "", { "object-lock": "" }).catch((error) => {
        if (error.code !== "ObjectLockConfigurationNotFoundError") throw error;
    });
    if (!root) return null;
    const [mode, days, years] = ["Mode", "Days", "Years"].map((name) => root.querySelector(name)?.textContent);
    return { mode, days: Number(days ?? 365 * (years ?? 0)) };
}

async function lockedSize(bucket) {
    const { locked, next } = await call("GET", `/v1/buckets/${encodeURIComponent(bucket.name)}/locks`);
    return `${next ? "at least " : ""}${bytes(locked.bytes)} in ${count(locked.versions, "version")}`;
}

export async function bucketLock(page, bucket) {
    const lock = await configuration(bucket);
    function submit({ mode, days }) {
        const rule = mode ? [["DefaultRetention", [["Mode", mode], ["Days", days]]]] : null;
        const body = xml([["ObjectLockConfiguration", [["ObjectLockEnabled", "Enabled"], ["Rule", rule]]]]);
        return s3("PUT", bucket.name, "", { "object-lock": "" }, { body });
    }
    async function edit() {
        const fields = [
            !lock && h("p", null, "Object lock needs versioning. Afterwards neither can be switched off."),
            field("Default retention of new versions", {
                name: "mode",
                value: lock?.mode ?? "",
                options: [["", "None"], ...MODES],
            }),
            field("Days", {
                name: "days",
                type: "number",
                min: 1,
                max: 36500,
                value: lock?.days || 30,
                required: true,
            }),
            notice("warn", FINAL),
        ];
        if (await dialog("Object lock", fields, { action: "Save", submit, isDangerous: true })) page.reload();
    }
    const title = [
        "Object lock",
        button(lock ? "Edit" : "Set up", edit, { label: lock ? "Edit object lock" : "Set up object lock" }),
    ];
    if (!lock) return card(title, muted("Off: a key that may delete versions can delete all of them."));
    // Counting lists the bucket, so the page does not wait for it.
    const size = session.admin && h("span", null, "counting…");
    if (size) lockedSize(bucket).catch((error) => error.message).then((text) => size.textContent = text);
    return card(
        title,
        facts([["Default retention", lock.mode ? `${lock.mode} for ${count(lock.days, "day")}` : "none"], [
            "Locked",
            size,
        ]]),
    );
}

/** The card of a version that has a lock; the response `head` shows what the key may see of it. */
export function versionLock(page, { bucket, key }, head) {
    const [mode, until, hold] = ["mode", "retain-until-date", "legal-hold"].map((name) =>
        head.getResponseHeader(`x-amz-object-lock-${name}`)
    );
    if (!mode && !hold) return null;
    const isHeld = hold === "ON";
    async function toggle() {
        const body = xml([["LegalHold", [["Status", isHeld ? "OFF" : "ON"]]]]);
        const submit = () =>
            s3("PUT", bucket, key, { "legal-hold": "", versionId: head.getResponseHeader("x-amz-version-id") }, {
                body,
            });
        const effect = isHeld
            ? "The version can be deleted again, unless a retention protects it."
            : "The version cannot be deleted until the hold is lifted.";
        const action = isHeld ? "Lift" : "Hold";
        if (await dialog("Legal hold", h("p", null, effect), { action, submit, isDangerous: isHeld })) page.reload();
    }
    return card(
        ["Lock", button(isHeld ? "Lift legal hold" : "Place legal hold", toggle)],
        facts([["Retention", mode && [`${mode} until `, time(until)]], ["Legal hold", isHeld ? "on" : "off"]]),
    );
}
