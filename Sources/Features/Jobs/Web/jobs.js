// The page Jobs: copies, moves and deletions of folders; for administrators also repair and scrub.

import { call, children, s3Document, session, text, xml } from "./api.js";
import {
    badge,
    button,
    card,
    dialog,
    h,
    heading,
    muted,
    name,
    notice,
    progress,
    row,
    stack,
    table,
    update,
} from "./dom.js";
import { bytes, count, duration, number, time } from "./format.js";
import { tasks } from "./overview.js";

function parse(element) {
    const value = (tag) => text(element, tag);
    const place = (side) => `${value(`${side}Bucket`)}/${value(`${side}Prefix`) ?? value(`${side}Key`)}`;
    return {
        id: value("Id"),
        state: value("State"),
        operation: value("Operation"),
        started: value("Started"),
        isActive: ["Counting", "Running", "Cancelling"].includes(value("State")),
        isDryRun: value("DryRun") === "true",
        owner: element.querySelector("Owner > DisplayName")?.textContent ?? "",
        source: place(""),
        target: value("TargetBucket") && place("Target"),
        totalKeys: +value("TotalKeys"),
        totalBytes: +value("TotalBytes"),
        secondsLeft: +value("SecondsLeft"),
        doneKeys: +value("DoneKeys"),
        skippedKeys: +value("SkippedKeys"),
        failedKeys: +value("FailedKeys"),
        failure: element.querySelector("Failure > Message")?.textContent,
        warnings: children(element, "Warning").map((warning) => warning.textContent),
        problems: children(element, "Problem").map((problem) => [text(problem, "SourceKey"), text(problem, "Message")]),
    };
}

/** Starts a job; `elements` are pairs of name and text (docs/reference/jobs.md). It spares all writes since the job `earlier` began. */
export async function startJob(bucket, elements, earlier) {
    return parse(
        await s3Document("POST", bucket, "", { "triolet-job": earlier?.id ?? "" }, { body: xml([["Job", elements]]) }),
    );
}

export const cancelJob = (job) => s3Document("DELETE", "", "", { "triolet-job": job.id });
const readJob = async (job) => parse(await s3Document("GET", "", "", { "triolet-job": job.id }));

/** Polls a job until it has ended, or until `goesOn` returns false for it. Resolves to its last state. */
export async function finished(job, goesOn) {
    for (let pause = 30; job.isActive && goesOn(job); pause = Math.min(1000, pause * 1.5)) {
        await new Promise((resolve) => setTimeout(resolve, pause));
        job = await readJob(job);
    }
    return job;
}

export function jobProgress(job) {
    const processed = job.doneKeys + job.skippedKeys + job.failedKeys;
    const state = job.state === "Counting"
        ? `Counting: ${number(job.totalKeys)}`
        : `${number(processed)} of ${count(job.totalKeys, "object")}`;
    return h(
        "div",
        null,
        h("small", null, state, job.secondsLeft > 0 && `, ${duration(job.secondsLeft)} left`),
        progress("Job", processed, job.totalKeys),
    );
}

export const problems = (job) =>
    table(["Key|name", "Problem|name"], job.problems.map(([key, message]) => [name(key), message]));

async function showReport(listed) {
    const job = await readJob(listed);
    await dialog("Report of the job", [
        job.failure && notice("bad", job.failure),
        h(
            "p",
            null,
            `${count(job.doneKeys, "object")} done, ${number(job.skippedKeys)} skipped, ${
                number(job.failedKeys)
            } failed.`,
        ),
        job.problems.length > 0 && problems(job),
    ]);
}

function jobLine(job) {
    const isClean = job.state === "Done" && !job.failedKeys;
    const cancel = () =>
        dialog(
            "Cancel this job?",
            h("p", null, "What it has done stays. A move may leave a few objects in both places."),
            {
                action: "Cancel job",
                dismissal: "Let it run",
                submit: () => cancelJob(job),
                isDangerous: true,
            },
        );
    return [
        [h("strong", null, job.operation), " ", name(job.source), job.target && [" → ", name(job.target)]],
        name(job.owner),
        time(job.started),
        job.isActive ? jobProgress(job) : [
            badge(
                job.state === "Done" && job.failedKeys ? `${number(job.failedKeys)} failed` : job.state.toLowerCase(),
                isClean ? "good" : job.state === "Cancelled" ? "plain" : "bad",
            ),
            h(
                "div",
                null,
                h(
                    "small",
                    null,
                    count(job.doneKeys, "object"),
                    job.skippedKeys > 0 && `, ${number(job.skippedKeys)} skipped`,
                ),
            ),
        ],
        job.isActive
            ? button("Cancel", cancel, { label: `Cancel job ${job.id}` })
            : (!isClean || job.skippedKeys > 0) &&
                button("Report", () => showReport(job), { label: `Report of job ${job.id}` }),
    ];
}

async function maintenance() {
    const status = await call("GET", "/v1/status");
    const lines = await Promise.all(status.nodes.map(async ({ layout: node }) => {
        const report = node.up && await call("GET", `/v1/nodes/${node.id}/repairs`).catch(() => null);
        if (!report) return [node.name, badge("down", "bad"), null, null];
        const { repair, scrub } = report;
        const last = (work) =>
            work.running ? "running" : work.last_end ? `ended ${time(work.last_end)}` : "none since the start";
        const missing = Number.isInteger(repair.copies_missing)
            ? `${number(repair.copies_missing + repair.waiting)} missing`
            : "missing: unknown, checking";
        const start = (work, label) =>
            button(label, () => call("POST", `/v1/nodes/${node.id}/repairs/${work}`), {
                label: `${label} ${node.name}`,
                disabled: report[work].running,
            });
        return [
            node.name,
            [last(repair), h("br"), h("small", null, `${number(repair.copies_repaired)} repaired, ${missing}`)],
            [
                last(scrub),
                h("br"),
                h(
                    "small",
                    null,
                    scrub.bytes_read > 0 && `${bytes(scrub.bytes_read)} of ${bytes(scrub.bytes_total)} read, `,
                    `${number(scrub.damaged)} damaged`,
                ),
            ],
            row(start("repair", "Repair"), start("scrub", "Scrub")),
        ];
    }));
    return [
        tasks(status),
        card(
            "Repair and scrub",
            muted(
                "Repair restores missing replicas; scrub reads all content to find damage. Each node runs both regularly.",
            ),
            table(["Node", "Repair", "Scrub", "|fit"], lines),
        ),
    ];
}

export async function jobs(page) {
    const [list, nodes] = [stack(), stack()];
    page.show(heading("Jobs"), list, nodes);
    if (session.admin) page.poll(3000, async () => update(nodes, await maintenance()));
    await page.poll(2000, async () => {
        const all = children(await s3Document("GET", "", "", { "triolet-job": "" }), "Job").map(parse).filter((job) =>
            !job.isDryRun && job.operation !== "Import"
        )
            .sort((a, b) => b.isActive - a.isActive || b.started.localeCompare(a.started));
        update(
            list,
            card(
                "Copies, moves and deletions",
                all.length
                    ? table(["Job|name", "User|wide", "Started|fit wide", "State", "|fit"], all.map(jobLine))
                    : muted("No jobs yet. Select files or folders in a bucket to copy, move or delete them."),
            ),
        );
    });
}
