// Snapshots of a bucket: their list among its settings, and a page that browses one. All but browsing needs the admin token.

import { call, children, s3Document, session, text } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    dialog,
    field,
    h,
    heading,
    href,
    muted,
    name,
    notice,
    row,
    show,
    stack,
    table,
} from "./dom.js";
import { bytes, count, duration, number, time } from "./format.js";
import { download } from "./object.js";

const PAGE_KEYS = 200;
const PLAN_FOLDERS = 20;
const at = (bucket, rest) => `/v1/buckets/${encodeURIComponent(bucket)}/${rest}`;

/** Waits for the job that writes to a bucket, and throws unless it has done all its keys. */
async function finished(bucket, job) {
    for (let pause = 30; ["counting", "running"].includes(job.state); pause = Math.min(1000, pause * 1.5)) {
        await new Promise((resolve) => setTimeout(resolve, pause));
        job = await call("GET", at(bucket, "job"));
    }
    if (job.state !== "done" || job.failed_keys + job.skipped_keys > 0) {
        throw new Error(job.failure ?? "Not all objects were copied. The page Jobs has the details.");
    }
    return job;
}

const warnings = (texts) => [...texts].map((text) => notice("warn", text));

/** Adds up the pages of a rollback's plan while `goesOn` returns true, and resolves to its elements. */
async function planOf(bucket, request, goesOn) {
    const [folders, texts] = [new Map(), new Set()];
    let [newest, after] = [0, undefined];
    do {
        const page = await call("POST", at(bucket, "rollback-plan"), { ...request, after });
        for (const folder of page.folders) {
            const [restored, deleted] = folders.get(folder.name) ?? [0, 0];
            folders.set(folder.name, [restored + folder.restored_keys, deleted + folder.deleted_keys]);
        }
        page.warnings.forEach((text) => texts.add(text));
        newest = Math.max(newest, page.newest_write ?? 0);
        after = page.next;
    } while (after && goesOn());
    if (!folders.size) return notice("plain", "No object differs from the snapshot.");

    const lines = [...folders].slice(0, PLAN_FOLDERS).map((
        [folder, keys],
    ) => [name(folder || "(no folder)"), ...keys.map(number)]);
    const sum = (column) => number([...folders.values()].reduce((sum, keys) => sum + keys[column], 0));
    if (folders.size > 1) lines.push([h("strong", null, `All ${number(folders.size)} folders`), sum(0), sum(1)]);
    return [
        table(["Folder|name", "To restore|number fit", "To delete|number fit"], lines),
        h("p", null, `The newest write to these objects is from ${time(newest)}.`),
        warnings(texts),
    ];
}

/** Rolls back the keys of `scope`, which is empty, or has a prefix or a key. */
async function restore(page, bucket, snapshot, scope) {
    const what = scope.key ?? (scope.prefix ? `the folder ${scope.prefix}` : `all of ${bucket}`);
    const plan = stack(notice("plain", "Counting…"));
    // A damaged record ends the plan, but the job reports that key and restores the others.
    const ready = planOf(bucket, { snapshot, ...scope }, () => plan.isConnected)
        .catch((error) => notice("bad", `There is no plan. ${error.message}`))
        .then((parts) => show(plan, parts));
    const fields = [
        h("p", null, "Objects get the state of the snapshot, and those that it lacks are deleted."),
        plan,
        notice(
            "warn",
            "Stop the clients of these objects first, and start them anew afterwards. Their writes are refused meanwhile.",
        ),
        checkbox("Keep the present state as a snapshot (needs all nodes)", { name: "undo", checked: true }),
        checkbox("Also restore old grants and tags, which may make objects public again", { name: "rights" }),
    ];
    let job;
    const submit = async ({ undo, rights }) =>
        job = await finished(
            bucket,
            await call("POST", at(bucket, "rollback"), {
                snapshot,
                ...scope,
                undo: Boolean(undo),
                restore_rights: Boolean(rights),
            }),
        );
    if (!await dialog(`Restore ${what}?`, fields, { action: "Restore", submit, ready, isDangerous: true })) return;
    await dialog(
        "Restored",
        h("p", null, `Restored: ${count(job.done_keys, "object")}.`),
    );
    page.reload();
}

function fork(bucket, snapshot) {
    return dialog(
        "Fork",
        field("New bucket", {
            name: "name",
            required: true,
            hint: "It shares the content, and its objects are independent afterwards.",
        }),
        {
            action: "Fork",
            async submit(values) {
                const job = await finished(
                    values.name,
                    await call("POST", at(bucket, "forks"), { name: values.name, snapshot }),
                );
                if (job.warnings.length) await dialog("Forked", warnings(job.warnings));
                location.hash = href("browse", { bucket: values.name });
            },
        },
    );
}

/** The snapshots of a bucket, newest first; without the admin token as its owner sees them over S3. */
async function list(bucket) {
    if (session.admin) {
        const { snapshots, schedule } = await call("GET", at(bucket, "snapshots"));
        return { snapshots: snapshots.reverse(), schedule };
    }
    const root = await s3Document("GET", "", "", { "x-tigris-snapshot": bucket });
    const snapshots = [...root.querySelectorAll("Bucket")].map((element) => {
        const [version, name] = text(element, "Name").split("; name=");
        return { version, name, created: text(element, "CreationDate") };
    });
    return { snapshots };
}

export async function bucketSnapshots(page, { name: bucket, documents }) {
    // Only a bucket's owner knows its documents, and may list its snapshots.
    if (!session.admin && !documents) return null;
    const { snapshots, schedule } = await list(bucket);
    async function change(title, content, options) {
        if (await dialog(title, content, options)) page.reload();
    }
    const create = () =>
        change(
            "Create a snapshot",
            field("Name", { name: "name", hint: "Lowercase letters, digits and hyphens; optional." }),
            {
                action: "Create",
                submit: (values) => call("POST", at(bucket, "snapshots"), { name: values.name || undefined }),
            },
        );
    function line(snapshot) {
        const label = snapshot.name ?? snapshot.version;
        const remove = () =>
            change(`Delete the snapshot ${label}?`, h("p", null, "Objects that only this snapshot has are lost."), {
                action: "Delete",
                isDangerous: true,
                submit: () => call("DELETE", at(bucket, `snapshots/${snapshot.version}`)),
            });
        return [
            [
                h("a", { href: href("snapshot", { bucket, snapshot: label }) }, name(label)),
                " ",
                snapshot.is_protected && badge("protected"),
            ],
            time(snapshot.created),
            session.admin && row(
                button("Restore", () => restore(page, bucket, snapshot.version, {}), { label: `Restore ${label}` }),
                button("Fork", () => fork(bucket, snapshot.version), { label: `Fork ${label}` }),
                button("Delete", remove, { label: `Delete ${label}`, style: "danger" }),
            ),
        ];
    }
    return card(
        ["Snapshots", session.admin && button("Create snapshot", create)],
        schedule && muted(`A schedule creates one every ${duration(schedule.every_seconds)}.`),
        snapshots.length
            ? table(["Name|name", "Created|wide", "|fit"], snapshots.map(line))
            : muted("None. A snapshot keeps all objects as they are at one instant."),
    );
}

/** A folder of a snapshot. */
export async function snapshot(page) {
    const { bucket = "", snapshot = "", prefix = "" } = page.parameters;
    const folder = (prefix) => href("snapshot", { bucket, snapshot, prefix });
    const restoring = (title, scope) =>
        session.admin && button("Restore", () => restore(page, bucket, snapshot, scope), { label: `Restore ${title}` });
    const [listing, lines] = [stack(), []];
    async function load(token) {
        const root = await s3Document("GET", bucket, "", {
            "x-tigris-snapshot-version": snapshot,
            "list-type": 2,
            prefix,
            delimiter: "/",
            "max-keys": PAGE_KEYS,
            "encoding-type": "url",
            "continuation-token": token,
        });
        for (const element of children(root, "CommonPrefixes")) {
            const below = decodeURIComponent(text(element, "Prefix"));
            lines.push([
                h("a.folder", { href: folder(below) }, name(below.slice(prefix.length))),
                "",
                "",
                restoring(below, { prefix: below }),
            ]);
        }
        for (const element of children(root, "Contents")) {
            const key = decodeURIComponent(text(element, "Key"));
            lines.push([
                name(key.slice(prefix.length) || "/"),
                bytes(Number(text(element, "Size"))),
                time(text(element, "LastModified")),
                row(
                    button("Download", () => download(`${bucket}--${snapshot}`, key), { label: `Download ${key}` }),
                    restoring(key, { key }),
                ),
            ]);
        }
        const next = text(root, "NextContinuationToken");
        show(
            listing,
            table(["Name|name", "Size|number fit", "Modified|fit wide", "|fit"], lines),
            next && row(button("Show more", () => load(next))),
        );
    }
    await load();
    page.show(
        heading([
            h("a", { href: href("settings", { bucket }) }, name(bucket)),
            " at ",
            h("a", { href: folder("") }, name(snapshot)),
            prefix && [": ", name(prefix)],
        ]),
        card(null, listing),
    );
}
