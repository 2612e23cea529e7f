// The page Import: other stores, and the buckets that are imported from them.

import { call } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    dialog,
    facts,
    failure,
    field,
    h,
    heading,
    muted,
    name,
    named,
    notice,
    progress,
    row,
    show,
    stack,
    table,
    update,
} from "./dom.js";
import { bytes, count, duration, number, parseBytes, time, withoutFlags } from "./format.js";
import { remoteBucketFields, remoteNames } from "./remotes.js";

const KEYS_PER_REQUEST = 500;
const ACTIVE = ["counting", "running", "waiting", "sealing", "stalled"];

const bandwidth = () =>
    field("Bandwidth", { name: "rate", hint: "Optional: at most this much a second, such as 50 MB." });
const problems = (list) =>
    list.length > 0 &&
    table(["Key|name", "Problem"], list.map((found) => [name(found.key), withoutFlags(found.message)]));

/** The warnings of a plan, and what it does not take over. */
const remarks = (plan) => [
    plan.warnings.map((text) => notice("warn", name(withoutFlags(text)))),
    plan.losses.length > 0 &&
    [
        h("strong", null, "Not taken over"),
        h("ul", null, plan.losses.map((text) => h("li", null, name(withoutFlags(text))))),
    ],
];

/** Starts a run and shows its warnings, except those that the user has just `confirmed` in a plan. */
async function start(bucket, run, confirmed = []) {
    const { warnings } = await call("POST", `/v1/imports/${encodeURIComponent(bucket)}/run`, run);
    const unseen = warnings.filter((text) => !confirmed.includes(text));
    if (unseen.length) {
        dialog(
            `Warnings about ${bucket}`,
            unseen.map((text) => notice("warn", name(withoutFlags(text)))),
        );
    }
}

async function importUsers() {
    const names = await remoteNames();
    let remote, allow_http;
    const isChosen = names.length &&
        await dialog("Import the users of a MinIO", [
            field("Remote", { name: "remote", options: named(names) }),
            checkbox("Fetch the secrets also without TLS", { name: "http" }),
        ], {
            action: "Show the plan",
            submit: (values) => [remote, allow_http] = [values.remote, "http" in values],
        });
    if (!isChosen) return;
    const plan = await call("POST", `/v1/remotes/${encodeURIComponent(remote)}/users`, { dry_run: true, allow_http });
    const created = ["Users", "Keys", "Groups", "Policies"].map((
        kind,
    ) => [kind, name(plan[kind.toLowerCase()].join(", ") || "none")]);
    await dialog(`Plan for the users of ${remote}`, [
        facts(created),
        remarks({ ...plan, warnings: [...plan.wider_rights, ...plan.warnings] }),
        plan.wider_rights.length > 0 && checkbox("Accept that users may do more here than there", { name: "wider" }),
    ], {
        action: "Import",
        submit: (values) =>
            call("POST", `/v1/remotes/${encodeURIComponent(remote)}/users`, {
                dry_run: false,
                allow_http,
                accept_wider_rights: "wider" in values,
            }),
    });
}

async function importBucket() {
    const [names, { users }] = await Promise.all([remoteNames(), call("GET", "/v1/identities")]);
    let chosen;
    const isChosen = names.length && await dialog("Import a bucket", [
        remoteBucketFields(names, "Bucket there"),
        field("Bucket here", { name: "target", hint: "New or empty. By default it has the same name." }),
        field("Owner", { name: "owner", options: [["", "root"], ...named(users.map((user) => user.name))] }),
        checkbox("Old versions, too", { name: "versions" }),
        checkbox("Live: clients switch before the copy", { name: "live" }),
    ], { action: "Show the plan", submit: (values) => chosen = values });
    if (isChosen) {
        await confirmPlan(chosen.target || chosen.there, {
            remote: chosen.remote,
            source: chosen.there,
            owner: chosen.owner || null,
            versions: "versions" in chosen,
            live: "live" in chosen,
        });
    }
}

const planFacts = (plan) =>
    facts([
        ["Objects", `${count(plan.keys, "key")}, ${bytes(plan.bytes)}${plan.next ? " so far…" : ""}`],
        ["Room here", [bytes(plan.room_bytes), " ", plan.room_bytes < plan.bytes && badge("too little", "bad")]],
        ["Settings", plan.settings.join(", ") || "none"],
        ["Inspected", `${count(plan.inspected, "key")}: ${plan.encrypted} encrypted, ${plan.refused} refused`],
        [
            "Locked for good",
            plan.locked_until && `${plan.locked_for_good} of those, the last until ${time(plan.locked_until)}`,
        ],
    ]);

/** Shows the plan while its pages arrive, and starts the import once the user confirms the whole of it. */
async function confirmPlan(bucket, request) {
    const shown = stack(muted("Asking the other store…"));
    const reading = new AbortController();
    const readPage = (after) =>
        call("POST", `/v1/imports/${encodeURIComponent(bucket)}/plan`, { ...request, after }, reading.signal);
    async function read() {
        const plan = await readPage();
        if (plan.obstacles.length) throw new Error(withoutFlags(plan.obstacles.join(" ")));
        while (true) {
            show(shown, planFacts(plan), problems(plan.problems), remarks(plan));
            if (!plan.next) return plan;
            const page = await readPage(plan.next);
            if (page.obstacles.length) throw new Error(withoutFlags(page.obstacles.join(" ")));
            for (const sum of ["keys", "bytes", "inspected", "refused"]) plan[sum] += page[sum];
            plan.problems = [...plan.problems, ...page.problems].slice(0, 20);
            plan.warnings = [...new Set([...plan.warnings, ...page.warnings])];
            plan.next = page.next;
        }
    }
    const ready = read();
    ready.catch((error) => show(shown, failure(error)));
    await dialog(`Plan for ${bucket}`, [shown, bandwidth()], {
        action: "Start",
        ready,
        async submit({ rate }) {
            const plan = await ready;
            const run = {
                mode: "copy",
                bytes_per_second: parseBytes(rate),
                total_keys: plan.keys,
                total_bytes: plan.bytes,
            };
            await call("PUT", `/v1/imports/${encodeURIComponent(bucket)}`, request);
            await start(bucket, run, plan.warnings);
        },
    });
    reading.abort();
}

function runAgain(bucket) {
    const options = [["copy", "Copy what differs"], ["check", "Only compare"]];
    return dialog(`Another run for ${bucket}`, [field("Work", { name: "mode", options }), bandwidth()], {
        action: "Start",
        submit: ({ mode, rate }) => start(bucket, { mode, bytes_per_second: parseBytes(rate) }),
    });
}

function finish(bucket) {
    return dialog(`Finish the import of ${bucket}`, [
        notice(
            "warn",
            "Stop the writers of the other store first. This copies the last changes, and no run follows it.",
        ),
        field("File of keys", {
            name: "keys",
            type: "file",
            hint: "For MinIO, whose lists omit a/b beside a: the keys of its drives, one a line.",
        }),
        checkbox("Trust the lists of MinIO without that file", { name: "trusts" }),
        checkbox("Delete the keys that have vanished there", { name: "deletes" }),
        checkbox("Accept objects whose ETag is not their MD5", { name: "opaque" }),
        checkbox("Accept the failures of the last run", { name: "accepts" }),
        checkbox("Keep lifecycle rules that have changed at the source", { name: "lifecycle" }),
        checkbox("Go without locks that the remote's key may not read", { name: "locks" }),
        checkbox("Accept a policy or users that may allow more than at the source", { name: "wider" }),
    ], {
        action: "Finish",
        isDangerous: true,
        async submit(values) {
            const text = await utf8Text(values.keys);
            const keys = text.split(text.includes("\0") ? "\0" : /\r?\n/).filter(Boolean).map(encodeURIComponent);
            for (let first = 0; first < keys.length; first += KEYS_PER_REQUEST) {
                await call("POST", `/v1/imports/${encodeURIComponent(bucket)}/keys`, {
                    keys: keys.slice(first, first + KEYS_PER_REQUEST),
                });
            }
            await start(bucket, {
                mode: "finish",
                keys_complete: keys.length > 0 || "trusts" in values,
                delete: "deletes" in values,
                accept_opaque_etags: "opaque" in values,
                accept_loss: "accepts" in values,
                accept_old_lifecycle: "lifecycle" in values,
                accept_hidden_locks: "locks" in values,
                accept_wider_rights: "wider" in values,
            });
        },
    });
}

/** The text of a file without its BOM; unlike `file.text()`, it replaces no bytes. */
async function utf8Text(file) {
    const bytes = await file.arrayBuffer();
    try {
        return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    } catch {
        throw new Error(`${file.name} is not text in UTF-8. Save it with that encoding.`);
    }
}

function abandon(bucket) {
    return dialog(
        `Abandon the import of ${bucket}`,
        muted("What has arrived stays. The rest can then never be read or imported."),
        {
            action: "Abandon",
            isDangerous: true,
            submit: () => start(bucket, { mode: "abandon" }),
        },
    );
}

/** The counts that are not zero, as a text. */
const counted = (counts) =>
    Object.entries(counts).filter(([, value]) => value).map(([what, value]) => `${number(value)} ${what}`).join(", ");

const result = (run) =>
    counted({
        "copied": run.copied_keys,
        "unchanged": run.unchanged_keys,
        "versions fetched again": run.refetched_versions,
        "changed here": run.local_keys,
        "vanished": run.vanished_keys,
        "deleted": run.deleted_keys,
        "not at the source": run.absent_keys,
        [run.mode === "check" ? "differing" : "failed"]: run.failed_keys,
    });

async function report(bucket) {
    const { run } = await call("GET", `/v1/imports/${encodeURIComponent(bucket)}`);
    await dialog(`Report of ${bucket}`, [
        run.failure && notice("bad", name(withoutFlags(run.failure))),
        facts([
            ["Keys", result(run)],
            ["Copied", `${bytes(run.copied_bytes)} in ${duration(run.seconds)}`],
            [
                "Verified",
                counted({
                    "by MD5": run.verified_by_md5,
                    "by checksum": run.verified_by_checksum,
                    "by length": run.verified_by_length,
                }),
            ],
        ]),
        problems(run.problems),
    ]);
}

function runState(run) {
    if (run.state === "stalled") return badge("stalled: the cluster cannot store its progress", "warn");
    if (run.state === "sealing") {
        return [
            badge("the source is no longer used; waiting for all nodes", "warn"),
            " ",
            name(withoutFlags(run.failure ?? "")),
        ];
    }
    if (run.state === "waiting") return [badge("waiting for the source", "warn"), " ", name(withoutFlags(run.failure))];
    if (!ACTIVE.includes(run.state)) {
        return [
            badge(`${run.mode} ${run.state}`, run.state === "failed" || run.failed_keys ? "bad" : "plain"),
            " ",
            result(run),
        ];
    }
    return [
        progress("Progress", run.fraction, 1),
        muted(
            `${number(run.processed_keys)} of ${count(run.total_keys, "key")}`,
            run.seconds_left > 0 && `, ${duration(run.seconds_left)} left`,
        ),
    ];
}

function importLine({ bucket, source, state, live, run }) {
    const action = (text, work) => button(text, () => work(bucket), { label: `${text} ${bucket}` });
    const actions = ACTIVE.includes(run?.state)
        ? action("Cancel", () => call("DELETE", `/v1/imports/${encodeURIComponent(bucket)}/run`))
        : state !== "finished" && [action("Run", runAgain), action("Finish", finish), action("Abandon", abandon)];
    return [
        name(bucket),
        name(source),
        badge(live && state === "open" ? "live" : state),
        run ? runState(run) : "",
        row(actions, run && action("Report", report)),
    ];
}

export async function imports(page) {
    const list = stack();
    page.show(
        heading(
            "Import",
            button("Import users", importUsers),
            button("Import a bucket", importBucket, { style: "primary" }),
        ),
        list,
    );
    await page.poll(1000, async () => {
        const { imports } = await call("GET", "/v1/imports");
        update(
            list,
            card(
                "Imports",
                imports.length
                    ? table(["Bucket|name", "Source|name wide", "State|fit", "Last run", ""], imports.map(importLine))
                    : muted("An import copies a bucket from another S3 store, and never writes there."),
            ),
        );
    });
}
