// Copy, move and delete of files and folders: the target, a plan, and then the jobs with their progress.

import { call } from "./api.js";
import { checkbox, dialog, failure, field, h, muted, name, notice, show, stack } from "./dom.js";
import { bytes, count } from "./format.js";
import { cancelJob, finished, jobProgress, problems, startJob } from "./jobs.js";

/** What becomes of deleted and replaced objects, by the bucket's versioning. */
const LOSSES = {
    never: "are lost for good",
    enabled: "stay as old versions",
    suspended:
        "are lost for good, since versioning is suspended; only those written while it was enabled stay as old versions",
};

/** Asks for the target; resolves to its `bucket`, `existing`, and `key` as a function of an entry, or to null. */
async function chooseTarget(operation, { bucket, prefix }, entries, buckets) {
    const own = (entry) => entry.key.slice(prefix.lastIndexOf("/") + 1);
    const single = entries.length === 1 && entries[0];
    let target = null;
    await dialog(`${operation} ${single ? own(single) : count(entries.length, "item")}`, [
        field("Target bucket", { name: "bucket", value: bucket, required: true, list: "buckets" }),
        h("datalist", { id: "buckets" }, buckets.map((entry) => h("option", { value: entry.name }))),
        field(single ? "Target path" : "Target folder", {
            name: "path",
            value: prefix,
            hint: `Empty for the top of the bucket.${
                single ? " A path that ends with / is the folder to put it in; any other is its new name." : ""
            }`,
        }),
        field("If an object exists there", {
            name: "existing",
            options: [["Keep", "Keep it"], ["Replace", "Replace it"]],
        }),
    ], {
        action: "Show plan",
        submit(values) {
            const folder = values.path.replace(/([^/])$/, "$1/");
            const isRenamed = single && folder !== values.path;
            const key = (entry) => !isRenamed ? folder + own(entry) : entry.isFolder ? folder : values.path;
            const overlaps = (entry) =>
                entry.isFolder
                    ? key(entry).startsWith(entry.key) || entry.key.startsWith(key(entry))
                    : key(entry) === entry.key;
            if (values.bucket === bucket && entries.some(overlaps)) {
                throw new Error(
                    "Source and target overlap. Choose a path that neither contains the source nor lies in it.",
                );
            }
            target = { bucket: values.bucket, existing: values.existing, key };
        },
    });
    return target;
}

/** The elements of the request for the job of one entry. */
function definition(operation, entry, target, includesVersions) {
    const kind = entry.isFolder ? "Prefix" : "Key";
    return [
        ["Operation", operation],
        [kind, entry.key],
        ["Versions", includesVersions],
        ...target
            ? [["TargetBucket", target.bucket], [`Target${kind}`, target.key(entry)], ["Existing", target.existing]]
            : [],
    ];
}

/** What the operation does, and what it loses. */
function effects(operation, source, target, buckets, includesVersions) {
    const loss = (bucket) => {
        const versioning = buckets.find((entry) => entry.name === bucket)?.versioning;
        return LOSSES[versioning] ?? "are lost for good, unless the bucket has versioning enabled";
    };
    if (!target) {
        return notice(
            "warn",
            includesVersions
                ? "These objects and all their old versions are lost for good."
                : `The deleted objects ${loss(source)}.`,
        );
    }
    return [
        muted(
            "Copies share the content of their sources: no content moves, and they take no space.",
            operation === "Move" && " A source is deleted only once its copy is safe.",
        ),
        target.existing === "Replace"
            ? notice("warn", `Objects that exist at the target are replaced; they ${loss(target.bucket)}.`)
            : muted("Objects that exist at the target are kept, and their sources are skipped."),
    ];
}

/** Counts by dry runs what the jobs would process, and asks for the confirmation. */
async function confirmPlan(operation, bucket, entries, target, explanation, includesVersions) {
    const total = stack(notice("plain", "Counting…"));
    let isOpen = true;
    const counted = (async () => {
        let [keys, size] = [0, 0];
        const warnings = new Set();
        for (const entry of entries) {
            if (!isOpen) return;
            let plan = { totalKeys: 1, totalBytes: entry.size };
            if (entry.isFolder || includesVersions) {
                const started = await startJob(bucket, [...definition(operation, entry, target, includesVersions), [
                    "DryRun",
                    true,
                ]]);
                plan = await finished(started, () => isOpen);
                if (!isOpen) return plan.isActive && cancelJob(plan);
                if (plan.failure) throw new Error(plan.failure);
                plan.warnings.forEach((text) => warnings.add(text));
            }
            keys += plan.totalKeys;
            size += plan.totalBytes;
        }
        show(
            total,
            notice("plain", h("strong", null, `${count(keys, "object")}, ${bytes(size)}`)),
            [...warnings].map((text) => notice("warn", text)),
        );
    })();
    counted.catch((error) => show(total, failure(error)));
    const lines = entries.slice(0, 5).map((entry) =>
        h("li", null, name(`${bucket}/${entry.key}`), target && [" → ", name(`${target.bucket}/${target.key(entry)}`)])
    );
    const isConfirmed = await dialog(`${operation}: the plan`, [
        h("ul", null, lines, entries.length > 5 && h("li", null, `and ${entries.length - 5} more`)),
        total,
        explanation,
    ], { action: operation, ready: counted, isDangerous: !target || target.existing === "Replace" });
    isOpen = false;
    return isConfirmed;
}

/** Runs one job after the other. They go on if the dialog is closed, and those that have started also without the browser. */
async function run(operation, bucket, definitions) {
    const [state, report] = [stack(), stack()];
    const hint = muted(
        definitions.length > 1
            ? "Keep this tab open until the last item has started."
            : "The job goes on if you close this window.",
    );
    const closed = dialog(`${operation}: progress`, [state, report, hint]);
    const sums = { done: 0, skipped: 0, failed: 0 };
    let job;
    try {
        for (const [index, elements] of definitions.entries()) {
            job = await finished(await startJob(bucket, elements, job), (job) => {
                show(
                    state,
                    definitions.length > 1 && h("p", null, `Item ${index + 1} of ${definitions.length}`),
                    jobProgress(job),
                );
                return true;
            });
            for (const kind of Object.keys(sums)) sums[kind] += job[`${kind}Keys`];
            if (job.problems.length) report.append(problems(job));
            if (job.state !== "Done") throw new Error(job.failure ?? "The job was cancelled.");
        }
        show(
            state,
            notice(
                sums.failed ? "bad" : sums.skipped ? "warn" : "good",
                `Done: ${count(sums.done, "object")}`,
                sums.skipped > 0 && `, ${sums.skipped} skipped`,
                sums.failed > 0 && `, ${sums.failed} failed`,
                ".",
            ),
        );
    } catch (error) {
        const outcome = notice(
            "bad",
            `${error.message} At least ${count(sums.done, "object")} done; see the page Jobs.`,
        );
        state.isConnected ? show(state, outcome) : dialog(`${operation} has stopped`, outcome);
    }
    hint.remove();
    await closed;
}

/** Leads through a copy, move or deletion of entries of one folder. Resolves to whether jobs were started. */
export async function transfer(operation, place, entries) {
    const { buckets } = await call("GET", "/api/buckets");
    let [target, includesVersions] = [null, false];
    if (operation !== "Delete") {
        target = await chooseTarget(operation, place, entries, buckets);
        if (!target) return false;
    } else if (
        buckets.some((entry) => entry.name === place.bucket && ["enabled", "suspended"].includes(entry.versioning))
    ) {
        const choice = [
            h("p", null, "This bucket may have old versions of these objects."),
            checkbox("Delete the old versions, too", { name: "versions" }),
        ];
        const submit = (values) => includesVersions = Boolean(values.versions);
        if (!await dialog("Delete", choice, { action: "Show plan", submit })) return false;
    }
    const explanation = effects(operation, place.bucket, target, buckets, includesVersions);
    if (!await confirmPlan(operation, place.bucket, entries, target, explanation, includesVersions)) return false;
    await run(operation, place.bucket, entries.map((entry) => definition(operation, entry, target, includesVersions)));
    return true;
}
