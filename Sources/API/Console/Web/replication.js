// The page Replication: the targets of buckets, and what they lack.

import { call } from "./api.js";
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
    notice,
    row,
    stack,
    table,
    update,
} from "./dom.js";
import { bytes, count, duration, sentence } from "./format.js";

const KEYS_SHOWN = 50;

async function start() {
    let warnings = [];
    await dialog("Replicate a bucket", [
        field("Bucket", { name: "bucket", required: true }),
        field("Target", {
            name: "target",
            required: true,
            hint: "REMOTE/BUCKET, such as site2/photos. The page Import adds remotes.",
        }),
        checkbox("Pass deletions on", { name: "deletions" }),
        checkbox("Leave the rules to the bucket’s owner", { name: "delegated" }),
    ], {
        action: "Replicate",
        async submit(values) {
            const request = {
                target: values.target,
                deletions: "deletions" in values,
                delegated: "delegated" in values,
            };
            ({ warnings } = await call("PUT", `/v1/replication/${encodeURIComponent(values.bucket)}`, request));
        },
    });
    if (warnings.length) await dialog("The target has limits", warnings.map((text) => notice("warn", `${text}.`)));
}

function line(report) {
    const bucket = report.bucket;
    const action = (text, work) => button(text, work, { label: `${text}: ${bucket}` });
    const compare = () => call("POST", `/v1/replication/${bucket}/compare`);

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

    const lag = `${duration(report.lag_seconds)}, ${bytes(report.lag_bytes)}`;
    return [
        name(bucket),
        [name(report.target), report.deletions && muted("with deletions")],
        row(
            badge(report.state, report.state === "paused" ? "warn" : "plain"),
            report.failed > 0 && badge(count(report.failed, "failed key"), "warn"),
        ),
        [report.waiting + report.lag_seconds ? lag : "none", report.error && muted(report.error)],
        row(
            report.failed > 0 && action("Show", showFailed),
            report.state === "active" && action("Compare", compare),
            report.state === "paused"
                ? action("Resume", resume)
                : action("Pause", () => call("POST", `/v1/replication/${bucket}/pause`)),
            action("Stop", stop),
        ),
    ];
}

export async function replication(page) {
    const list = stack();
    page.show(heading("Replication", button("Replicate a bucket", start, { style: "primary" })), list);
    await page.poll(2000, async () => {
        const { replications } = await call("GET", "/v1/replication");
        update(
            list,
            card(
                "Buckets",
                replications.length
                    ? table(["Bucket|name", "Target|name", "State", "Lag|name", ""], replications.map(line))
                    : muted("No bucket has a target. A cluster in one building is no backup."),
            ),
        );
    });
}
