// The page Events: webhooks, and the events that they have not got.

import { allBuckets, call, session } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    choices,
    chosen,
    copyable,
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
import { count, duration, number, time } from "./format.js";

const LETTERS_SHOWN = 50;

/** Adds a webhook, or changes the fields of `old` that are not left empty. */
async function edit(old) {
    const optional = old ? "Empty keeps the present value." : "Optional.";
    let stored;
    const existing = await allBuckets();
    await dialog(old ? `Change ${old.name}` : "Add a webhook", [
        !old && field("Name", { name: "name", required: true }),
        field("URL", { name: "url", required: !old, hint: old ? optional : "As the nodes reach it." }),
        field("Format", {
            name: "format",
            value: old?.format,
            options: [["amazon", "Amazon S3"], ["minio", "MinIO"]],
            hint: "The store for which the receiver was written.",
        }),
        choices("Buckets that may subscribe", existing, old?.buckets),
        field("Other buckets", {
            name: "buckets",
            value: old?.buckets.filter((bucket) => !existing.includes(bucket)).join(" "),
            hint: "Optional: later buckets or prefixes, such as logs-*, or * for all.",
        }),
        field("Bearer token", { name: "token", type: "password", hint: optional }),
        old && checkbox("Remove the present token; a new URL never gets it", { name: "drops" }),
        field("CA certificates", { name: "ca_certificates", rows: 3, hint: `For a private CA, as PEM. ${optional}` }),
    ], {
        action: "Save",
        async submit(values) {
            const given = Object.fromEntries(
                Object.entries(values).filter(([key, value]) => value && !key.includes("/")),
            );
            const buckets = [
                ...chosen("Buckets that may subscribe", values),
                ...values.buckets.split(/[\s,]+/).filter(Boolean),
            ];
            if (given.drops) given.token ??= "";
            delete given.drops;
            stored = await call("POST", `/v1/webhooks?only_new=${!old}`, { name: old?.name, ...given, buckets });
        },
    });
    if (!stored?.signing_secret) return;
    await dialog(`Webhook ${stored.name}`, [
        muted("With this secret the receiver verifies events. The console does not show it again."),
        copyable("Signing secret", stored.signing_secret),
    ]);
}

function webhookLine(webhook) {
    const action = (text, work) => button(text, () => work(webhook), { label: `${text} ${webhook.name}` });
    async function check() {
        await call("POST", `/v1/webhooks/${encodeURIComponent(webhook.name)}/check`);
        await dialog(webhook.name, notice("good", "The receiver has confirmed a test event."));
    }
    const forget = () =>
        dialog(
            `Delete ${webhook.name}`,
            muted("The events of its subscriptions wait for the next webhook of this name."),
            {
                action: "Delete",
                isDangerous: true,
                submit: () => call("DELETE", `/v1/webhooks/${encodeURIComponent(webhook.name)}`),
            },
        );
    return [
        name(webhook.name),
        name(webhook.url),
        webhook.buckets.join(", "),
        row(action("Try", check), action("Change", edit), action("Delete", forget)),
    ];
}

/** Sends `request` for each page of dead letters, and throws if some of them stay. */
async function removeAll(request) {
    let removed = 0, error, page;
    do {
        page = await request(page?.next ?? "");
        removed += page.removed;
        error = page.error ?? error;
    } while (page.next);
    if (error) throw new Error(`${count(removed, "dead letter")} sent. The others are kept: ${error}.`);
}

function subscriptionLine(report) {
    const bucket = report.bucket, webhook = encodeURIComponent(report.webhook);
    const title = `${report.bucket} for ${report.webhook}`;
    const action = (text, work) => button(text, work, { label: `${text}: ${title}` });

    async function showLetters() {
        const { letters } = await call("GET", `/v1/events/${bucket}/${webhook}/dead`);
        const lines = letters.slice(0, LETTERS_SHOWN).map((
            letter,
        ) => [time(letter.time), letter.event, name(decodeURIComponent(letter.key.replaceAll("+", " ")))]);
        await dialog(`Oldest dead letters of ${title}`, table(["Time", "Event", "Key|name"], lines), {
            action: "Send all again",
            submit: () => removeAll((after) => call("POST", `/v1/events/${bucket}/${webhook}/dead?after=${after}`)),
        });
    }
    const discard = () =>
        dialog(`Discard the dead letters of ${title}`, [
            muted("The receiver will never get them."),
            checkbox("Also the events that are still retried", { name: "waiting" }),
        ], {
            action: "Discard",
            isDangerous: true,
            submit: (values) =>
                "waiting" in values
                    ? call("DELETE", `/v1/events/${bucket}/${webhook}`)
                    : removeAll((after) => call("DELETE", `/v1/events/${bucket}/${webhook}/dead?after=${after}`)),
        });

    return [
        name(report.bucket),
        name(report.webhook),
        [
            report.waiting ? `${number(report.waiting)}, for ${duration(report.oldest_seconds)}` : "none",
            report.error && muted(report.error),
        ],
        report.dead_letters ? badge(count(report.dead_letters, "dead letter"), "warn") : "",
        row(
            report.dead_letters > 0 && action("Show", showLetters),
            report.dead_letters + report.waiting > 0 && action("Discard", discard),
        ),
    ];
}

const subscriptionTable = (reports) =>
    table(["Bucket|name", "Webhook|name", "Waiting", "Given up", ""], reports.map(subscriptionLine));

/** The card of a bucket's settings with the events that wait; only administrators see it. */
export async function bucketDeliveries(_page, bucket) {
    if (!session.admin) return null;
    const own = (await call("GET", "/v1/events")).subscriptions.filter((report) => report.bucket === bucket.name);
    return own.length > 0 && card("Delivery of events", subscriptionTable(own));
}

export async function events(page) {
    const receivers = stack();
    const backlogs = stack();
    page.show(heading("Events", button("Add webhook", () => edit(), { style: "primary" })), receivers, backlogs);
    await page.poll(2000, async () => {
        const { webhooks } = await call("GET", "/v1/webhooks");
        update(
            receivers,
            card(
                "Webhooks",
                webhooks.length
                    ? table(["Webhook|name", "URL|name wide", "Buckets|name", ""], webhooks.map(webhookLine))
                    : muted("Add a receiver. The owner of a bucket then subscribes to it, in the bucket’s settings."),
            ),
        );
        const { subscriptions } = await call("GET", "/v1/events");

        update(
            backlogs,
            subscriptions.length > 0 && card("Subscriptions", subscriptionTable(subscriptions)),
        );
    });
}
