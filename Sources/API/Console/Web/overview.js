// The page Overview: health, the ring, space and traffic.

import { call } from "./api.js";
import { card, h, href, muted, notice, progress, stack, update } from "./dom.js";
import { bytes, count, duration, number, percent, sentence, time, withoutFlags } from "./format.js";
import { plot } from "./plot.js";
import { ring } from "./ring.js";

const TASKS = {
    "migrate-rows": "Migrating metadata",
    "migrate-chunks": "Migrating content",
    repair: "Repairing",
    scrub: "Scrubbing",
    drain: "Draining disks",
};

/** Whether a node refuses content: it has less than two chunks of free space. */
export const isFull = (status) => status?.free_bytes < 8 << 20;

/** The health of the cluster in one sentence. */
function health({ health, tolerance, content, nodes, warnings: all }) {
    const warnings = all.filter((warning) => !warning.is_advice);
    function those(condition, state) {
        const names = nodes.filter(condition).map((node) => node.layout.name);
        return names.length
            ? `${new Intl.ListFormat("en").format(names)} ${names.length > 1 ? "are" : "is"} ${state}`
            : null;
    }
    const absence = those((node) => !node.layout.up, "down");
    const fullness = those((node) => isFull(node.status), "full, so that writes may be refused");
    if (health === "unavailable") {
        return h("h1.notice.bad", null, `Data is unavailable: ${absence ?? "the cluster has not formed yet"}.`);
    }
    if (content?.lost_chunks > 0) {
        return h(
            "h1.notice.bad",
            null,
            `${bytes(content.lost_bytes)} of content cannot be read${absence ? `, and ${absence}` : ""}.`,
        );
    }
    if (tolerance.is_checking && !absence) {
        return h("h1.notice.warn", null, "What may fail is unknown, checking: stop no node.");
    }
    const spare = tolerance.nodes > 0
        ? `${count(tolerance.nodes, absence ? "more node" : "node")} may fail`
        : nodes.length > 2
        ? "no further node may fail"
        : "with so few nodes none may fail";
    if (health === "ok") return h("h1.notice.good", null, `All is well: all data is available, and ${spare}.`);
    const problem = [absence, fullness].filter(Boolean).join(" and ") ||
        `${count(warnings.length, "warning")} ${warnings.length > 1 ? "need" : "needs"} attention`;
    const state = tolerance.is_checking ? "The content is being checked, since" : "All data is available, but";
    return h("h1.notice.warn", null, `${state} ${problem}; ${spare}.`);
}

/** The progress of migrations, repairs, scrubs and drains; nothing if there are none. */
export function tasks(status) {
    return status.tasks.length > 0 && card(
        "In progress",
        status.tasks.map((task) => {
            const share = Math.min(
                1,
                task.partitions ? task.partitions_done / task.partitions : task.bytes_done / (task.bytes || Infinity),
            );
            const title = TASKS[task.kind] + (task.kind.startsWith("migrate") ? "" : ` ${task.node}`);
            const details = [
                percent(share),
                bytes(task.bytes_done),
                task.bytes_per_second >= 1 && `${bytes(Math.round(task.bytes_per_second))}/s`,
                task.seconds_left >= 1 && `${duration(Math.round(task.seconds_left))} left`,
            ];
            return h(
                "div",
                null,
                h("div.row.spread", null, title, h("small", null, details.filter(Boolean).join(" · "))),
                progress(title, share),
                task.waits_for && h("small", null, `It waits for ${task.waits_for}.`),
            );
        }),
    );
}

function warnings(status) {
    return status.warnings.length > 0 &&
        card(
            "Warnings",
            status.warnings.map((warning) =>
                h(
                    "div",
                    null,
                    h("p", null, h("strong", null, withoutFlags(warning.text))),
                    muted("Cure: ", h("code", null, warning.cure.replace(/ --[a-z].*/, " …"))),
                )
            ),
        );
}

function space({ nodes, usage, saved_bytes }) {
    const disks = nodes.filter((node) => node.status).map((node) => ({ name: node.layout.name, ...node.status }));
    const sum = (key) => disks.reduce((total, disk) => total + disk[key], 0);
    const first = disks.filter((disk) => disk.full_at).sort((a, b) => a.full_at - b.full_at)[0];
    const left = first && first.full_at - Date.now() / 1000;
    const figure = (value, text) => h("div", null, h("strong", null, value), h("span.muted", null, text));
    return card(
        "Space",
        h(
            "div.figures",
            null,
            figure(
                usage ? bytes(usage.bytes) : "unknown",
                usage ? `in ${count(usage.objects, "object")}` : "size of all objects",
            ),
            figure(usage ? bytes(saved_bytes ?? 0) : "unknown", "saved by copies by reference"),
            figure(bytes(sum("chunk_bytes")), "on disks, with replicas"),
            figure(bytes(sum("free_bytes")), `free on ${count(disks.length, "node")}`),
        ),
        h(
            "div",
            null,
            disks.map((disk) => [
                h(
                    "div.row.spread",
                    null,
                    disk.name,
                    h("small", null, `${bytes(disk.free_bytes)} of ${bytes(disk.disk_bytes)} free`),
                ),
                progress(`Used space of ${disk.name}`, disk.disk_bytes - disk.free_bytes, disk.disk_bytes),
            ]),
        ),
        muted(
            disks.some(isFull)
                ? "A disk is full. Deletions still work, and free their space within minutes."
                : !first
                ? "No forecast: the disks have not been filling up lately."
                : left > 5 * 365 * 86400
                ? "At the present growth no disk is full within five years."
                : `At the present growth ${first.name} is full in ${duration(Math.max(60, left))} (${
                    time(first.full_at)
                }).`,
        ),
    );
}

export async function overview(page) {
    const [state, plots] = [stack(), h("div.columns")];
    page.show(state, plots);
    await page.poll(3000, async () => {
        const [status, layout, { samples }] = await Promise.all(
            ["status", "layout", "traffic"].map((name) => call("GET", `/v1/${name}`)),
        );
        update(
            state,
            health(status),
            status.usage?.objects === 0 &&
                notice("plain", "The store is empty. ", h("a", { href: href("buckets") }, "Begin with a bucket"), "."),
            warnings(status),
            tasks(status),
            h(
                "div.columns",
                null,
                card("Ring", layout.partitions.length ? ring(layout) : muted(sentence(status.warnings[0].text))),
                space(status),
            ),
        );
        update(
            plots,
            plot(
                "Requests",
                samples,
                [["requests", "all", "c0"], ["errors", "server errors", "failed"]],
                (rate) => `${number(rate)}/s`,
            ),
            plot("Latency", samples, [["median", "median", "c0"], ["percentile", "99th percentile", "c2"]], duration),
            plot(
                "Throughput",
                samples,
                [["bytes_in", "in", "c0"], ["bytes_out", "out", "c1"]],
                (rate) => `${bytes(rate)}/s`,
            ),
        );
    });
}
