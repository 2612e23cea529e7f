// The page Replication: the targets of buckets, and what they lack.

import { allBuckets, call, children, s3Document, session, text } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    dialog,
    field,
    heading,
    muted,
    name,
    named,
    notice,
    row,
    stack,
    table,
    update,
} from "./dom.js";
import { bytes, count, duration, parseBytes, sentence, withoutFlags } from "./format.js";
import { remoteBucketFields, remoteNames } from "./remotes.js";

const KEYS_SHOWN = 50;

const age = (seconds) => seconds ? `${duration(Math.max(0, Math.round(Date.now() / 1000 - seconds)))} ago` : "not yet";

/** An empty backlog is no lag only if the target is known to have everything. */
function lag(report) {
    if (!report.counted || report.doubted && !report.waiting) return "unknown";
    if (report.waiting + report.lag_seconds + report.lag_bytes) {
        return `${duration(report.lag_seconds)}, ${bytes(report.lag_bytes)}${report.doubted ? " or more" : ""}`;
    }
    if (report.failed) return "only failed keys";
    return report.compared && report.contact && !report.error ? "none" : "unknown";
}

/** A failover loses the changes of this time. */
const pointAge = (points) =>
    points.age_seconds == null ? "no recovery point yet" : `newest recovery point: ${duration(points.age_seconds)} old`;

/** Gives a bucket a target; without `bucket` the user chooses one. */
async function start(bucket) {
    const buckets = bucket ? [bucket] : await allBuckets();
    if (!buckets.length) throw new Error("There is no bucket yet. Create one on the page Buckets.");
    const remotes = await remoteNames();
    if (!remotes.length) return;
    let warnings = [];
    await dialog("Replicate a bucket", [
        field("Bucket", { name: "bucket", options: named(buckets) }),
        remoteBucketFields(remotes, "Bucket there"),
        field("Folder there", { name: "folder", hint: "Optional: it stands before each key." }),
        field("Deletions", {
            name: "deletions",
            required: true,
            options: [["", "Choose"], ["yes", "Pass them on"], ["no", "Keep deleted objects there"]],
            hint: "With them an empty Triolet gets recovery points. Without them, tables there mix old and new rows.",
        }),
        field("Bandwidth", { name: "rate", hint: "Optional: at most this much a second, such as 50 MB." }),
        checkbox("Leave the rules to the bucket’s owner", { name: "delegated" }),
    ], {
        action: "Replicate",
        async submit(values) {
            const request = {
                target: [values.remote, values.there, values.folder].filter(Boolean).join("/"),
                deletions: values.deletions === "yes",
                bytes_per_second: parseBytes(values.rate),
                delegated: "delegated" in values,
            };
            ({ warnings } = await call("PUT", `/v1/replication/${encodeURIComponent(values.bucket)}`, request));
        },
    });
    if (warnings.length) await dialog("The target has limits", warnings.map((text) => notice("warn", sentence(text))));
}

function line(report) {
    const bucket = report.bucket;
    const action = (text, work) => button(text, work, { label: `${text}: ${bucket}` });
    const compare = () => call("POST", `/v1/replication/${bucket}/resync`);

    async function showFailed() {
        const { keys } = await call("GET", `/v1/replication/${bucket}/failed`);
        const lines = keys.slice(0, KEYS_SHOWN).map((entry) => [name(entry.key), sentence(entry.detail)]);
        await dialog(`First failed keys of ${bucket}`, table(["Key|name", "Reason|name"], lines), {
            action: "Try again",
            submit: compare,
        });
    }
    const resume = () =>
        dialog(`Resume ${bucket}`, muted("Do not resume after a failover: clients use the target then."), {
            action: "Resume",
            submit: () => call("POST", `/v1/replication/${bucket}/resume`),
        });
    const stop = () =>
        dialog(`Stop replicating ${bucket}`, muted("The target keeps its objects, and gets no further change."), {
            action: "Stop",
            isDangerous: true,
            submit: () => call("DELETE", `/v1/replication/${bucket}`),
        });

    return [
        name(bucket),
        [name(report.target), report.deletions && muted("with deletions")],
        row(
            badge(report.state, ["paused", "promoted"].includes(report.state) ? "warn" : "plain"),
            report.points?.stopped && badge("recovery points have stopped", "warn"),
            report.failed > 0 && badge(count(report.failed, "failed key"), "warn"),
            report.held > 0 && badge(count(report.held, "held deletion"), "warn"),
        ),
        [
            lag(report),
            muted(`contact: ${age(report.contact)}, compared: ${age(report.compared)}`),
            muted(report.points ? pointAge(report.points) : "no recovery points: the replica may be damaged"),
            (report.error ?? report.points?.obstacle) && muted(withoutFlags(report.error ?? report.points.obstacle)),
        ],
        row(
            report.failed > 0 && action("Show", showFailed),
            report.held > 0 && action("Release", () => call("POST", `/v1/replication/${bucket}/release`)),
            report.state === "active" && action("Resync", compare),
            report.state === "paused"
                ? action("Resume", resume)
                : action("Pause", () => call("POST", `/v1/replication/${bucket}/pause`)),
            action("Stop", stop),
        ),
    ];
}

/** The server shows the plan of a promotion as its request for a confirmation. */
function targetLine({ bucket, user, points: target }) {
    const promote = () =>
        dialog(`Promote ${bucket}`, [
            muted("Fail over to this site. The plan follows before anything changes."),
            checkbox("Keep no snapshot of the present state, as a node is down", { name: "noUndo" }),
        ], {
            action: "Show the plan",
            submit: (values) =>
                call("POST", `/v1/replication/${bucket}/promote`, {
                    current: !target?.count,
                    undo: !("noUndo" in values),
                }),
        });
    const isOpen = ["settling", "promoted"].includes(target?.state);
    return [
        name(bucket),
        name(user),
        target
            ? [badge(target.state, "plain"), !isOpen && muted(pointAge(target.points))]
            : muted("no recovery points"),
        !isOpen && button("Promote", promote, { label: `Promote: ${bucket}` }),
    ];
}

const sourceTable = (reports) => table(["Bucket|name", "Target|name", "State", "Lag|name", ""], reports.map(line));
const targetTable = (reports) =>
    table(["Bucket|name", "From the user|name", "State|name", ""], reports.map(targetLine));

/** The card of a bucket's settings. An owner sees the rules, and an administrator the target and the lag. */
export async function bucketReplication(page, bucket) {
    const none = muted("This bucket is sent to no other store.");
    if (!session.admin) {
        if (!bucket.documents?.includes("replication")) return bucket.owned && card("Replication", none);
        const rules = children(await s3Document("GET", bucket.name, "", { replication: "" }), "Rule");
        const cells = (
            rule,
        ) => [
            name(text(children(rule, "Destination")[0], "Bucket")),
            name(rule.querySelector("Prefix")?.textContent || "all"),
            text(rule, "Status"),
        ];
        return card("Replication", table(["Target|name", "Keys|name", "State"], rules.map(cells)));
    }
    const content = stack();
    const section = card("Replication", content);
    await page.poll(2000, async () => {
        const { replications, targets } = await call("GET", "/v1/replication");
        const [sent, taken] = [replications, targets].map((list) =>
            list.filter((report) => report.bucket === bucket.name)
        );
        update(
            content,
            sent.length ? sourceTable(sent) : [none, row(button("Replicate this bucket", () => start(bucket.name)))],
            taken.length > 0 && targetTable(taken),
        );
    }, section);
    return section;
}

export async function replication(page) {
    const list = stack();
    page.show(heading("Replication", button("Replicate a bucket", () => start(), { style: "primary" })), list);
    await page.poll(2000, async () => {
        const { replications, targets } = await call("GET", "/v1/replication");
        update(
            list,
            card(
                "Buckets",
                replications.length
                    ? sourceTable(replications)
                    : muted("No bucket has a target. A cluster in one building is no backup."),
            ),
            targets.length > 0 && card(
                "Buckets that take replicas",
                targetTable(targets),
            ),
        );
    });
}
