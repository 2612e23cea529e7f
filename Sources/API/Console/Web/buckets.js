// The page Buckets: the buckets that the user owns or was granted.

import { call, s3, session, xml } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    copyable,
    dialog,
    field,
    h,
    heading,
    href,
    muted,
    progress,
    table,
} from "./dom.js";
import { bytes, number, time } from "./format.js";

/** The settings of common clients for an access key; without `secret` the user has to fill it in. */
export function clientSettings(accessKey, secret = "YOUR_SECRET_KEY") {
    const { endpoint, region } = session;
    // An access key from MinIO may have any characters.
    const word = /^[\w.@-]+$/.test(accessKey) ? accessKey : `'${accessKey.replaceAll("'", "'\\''")}'`;
    return [
        copyable(
            "aws-cli",
            [
                `export AWS_ACCESS_KEY_ID=${word}`,
                `export AWS_SECRET_ACCESS_KEY=${secret}`,
                `export AWS_REGION=${region}`,
                `export AWS_DEFAULT_REGION=${region}`,
                `aws --endpoint-url ${endpoint} s3 ls`,
            ].join("\n"),
        ),
        copyable(
            "rclone.conf",
            [
                "[triolet]",
                "type = s3",
                "provider = Other",
                `endpoint = ${endpoint}`,
                `region = ${region}`,
                `access_key_id = ${accessKey}`,
                `secret_access_key = ${secret}`,
            ].join("\n"),
        ),
    ];
}

export function setVersioning(bucket, status) {
    return s3("PUT", bucket, "", { versioning: "" }, {
        body: xml([["VersioningConfiguration", [["Status", status]]]]),
    });
}

const nameField = () =>
    field("Name", { name: "bucket", required: true, hint: "3 to 63 lowercase letters, digits, dots and hyphens." });

function create() {
    return dialog("Create a bucket", [nameField(), checkbox("Keep old versions of objects", { name: "versioning" })], {
        action: "Create",
        async submit({ bucket, versioning }) {
            await s3("PUT", bucket, "");
            if (versioning) await setVersioning(bucket, "Enabled");
            location.hash = href("browse", { bucket });
        },
    });
}

function openByName() {
    return dialog("Open a bucket", [
        muted("A bucket that only its policy opens to you is not in the list."),
        nameField(),
        field("Folder", {
            name: "prefix",
            hint: `Optional: if you may list only one folder, such as ${session.user}/`,
        }),
    ], { action: "Open", submit: (place) => location.hash = href("browse", place) });
}

/** The space that a bucket takes, as quotas count it. */
export const usedBytes = (usage) => usage.bytes + usage.old_bytes + usage.upload_bytes;

function line({ name, usage, quota, ...bucket }) {
    return [
        h(
            "div.row",
            null,
            h("a.folder", { href: href("browse", { bucket: name }) }, name),
            bucket.public && badge("public", "warn"),
            bucket.versioning === "enabled" && badge("versioned"),
            !bucket.owned && badge("granted"),
        ),
        usage ? number(usage.objects) : "–",
        usage ? bytes(usedBytes(usage)) : "–",
        usage && quota?.bytes != null
            ? [h("small", null, bytes(quota.bytes)), progress(`Quota of ${name}`, usedBytes(usage), quota.bytes)]
            : quota?.objects != null && h("small", null, `${number(quota.objects)} objects`),
        time(bucket.created),
        h("a", { href: href("settings", { bucket: name }), "aria-label": `Settings of ${name}` }, "Settings"),
    ];
}

/** The temporary key of a sign-in through a provider is of no use to other clients. */
const ownKey = () => session.role ? "YOUR_ACCESS_KEY" : session.access_key;

export async function buckets(page) {
    const title = heading(
        "Buckets",
        button("Client settings", () => dialog("Connect a client", clientSettings(ownKey()))),
        button("Open by name", openByName),
        button("Create bucket", create, { style: "primary" }),
    );
    page.show(title);
    const { buckets } = await call("GET", "/api/buckets");
    page.show(
        title,
        buckets.length
            ? card(
                null,
                table(
                    ["Name|name", "Objects|number wide", "Size|number", "Quota|wide", "Created|fit wide", "|fit"],
                    buckets.map(line),
                ),
            )
            : session.role
            ? card(
                "No bucket that you may list",
                h("p", null, `If your role opens only a folder, such as ${session.user}/, choose “Open by name”.`),
            )
            : card(
                "No buckets yet",
                h(
                    "p",
                    null,
                    "A bucket holds your objects. Create one here and drop files into it, or connect a client:",
                ),
                h("div.columns", null, clientSettings(ownKey())),
            ),
    );
}
