// Uploads of files and folders, in parts for large files. They go on while the user opens other pages.

import { s3, s3Document, text, xml } from "./api.js";
import { button, dialog, h, muted, name, notice, progress, show, stack } from "./dom.js";
import { bytes, count, number } from "./format.js";

const PART_BYTES = 16 << 20;
const PARTS_MAX = 10000;
/** Browsers open six connections to a host; two by two requests leave some for the pages. */
const PARALLEL = 2;
const ATTEMPTS_MAX = 4;
/** Names at the top of a selection that are looked up before the upload; more are taken to exist. */
const CHECKS_MAX = 200;
const FAILURES_SHOWN = 20;

const panel = document.getElementById("uploads");
panel.className = "card stack";
/** The controllers of the batches in progress. */
const running = new Set();
addEventListener("beforeunload", (event) => running.size && event.preventDefault());

export function cancelUploads() {
    for (const controller of running) controller.abort();
    show(panel);
    panel.hidden = true;
}

/** The files of a drop, with those in its folders; each has a `file` and its `path` within the drop. */
export async function droppedFiles(transfer) {
    // The items are valid only until the first pause.
    const items = [...transfer.items].filter((item) => item.kind === "file").map((
        item,
    ) => [item.webkitGetAsEntry(), item.getAsFile()]);
    const files = [];
    async function add(entry) {
        if (entry.isFile) {
            return files.push({
                file: await new Promise((...ends) => entry.file(...ends)),
                path: entry.fullPath.slice(1),
            });
        }
        // A reader returns the entries of a folder in batches.
        const reader = entry.createReader();
        for (let batch; (batch = await new Promise((...ends) => reader.readEntries(...ends))).length;) {
            for (const child of batch) await add(child);
        }
    }
    for (const [entry, file] of items) entry ? await add(entry) : files.push({ file, path: file.name });
    return files;
}

/** Runs `work` for each item, a few at a time; after an error no further one starts. */
async function inParallel(items, work) {
    let next = 0;
    const errors = [];
    await Promise.all(Array.from({ length: PARALLEL }, async () => {
        while (next < items.length && !errors.length) {
            await work(items[next], next++).catch((error) => errors.push(error));
        }
    }));
    if (errors.length) throw errors[0];
}

/** Repeats a request after a lost connection or an overload, with growing pauses. */
async function retrying(signal, request) {
    for (let attempt = 1;; attempt++) {
        try {
            return await request();
        } catch (error) {
            if (signal.aborted || attempt === ATTEMPTS_MAX || ![0, 200, 500, 503].includes(error.status)) throw error;
            await new Promise((resolve) => setTimeout(resolve, 250 * 2 ** attempt));
        }
    }
}

/** Stores one file; `onSent` gets each change of the bytes that have been sent. */
async function store(bucket, key, file, signal, onSent) {
    const headers = { "Content-Type": file.type || "application/octet-stream" };
    function put(body, query, headers) {
        let sent = 0;
        const onProgress = (loaded) => {
            onSent(loaded - sent);
            sent = loaded;
        };
        return retrying(signal, () => s3("PUT", bucket, key, query, { body, headers, signal, onProgress }));
    }
    if (file.size <= PART_BYTES) return put(file, {}, headers);

    const partBytes = Math.max(PART_BYTES, Math.ceil(file.size / PARTS_MAX));
    const uploadId = text(
        await retrying(signal, () => s3Document("POST", bucket, key, { uploads: "" }, { headers })),
        "UploadId",
    );
    try {
        const parts = Array.from({ length: Math.ceil(file.size / partBytes) });
        await inParallel(parts, async (_, index) => {
            const response = await put(file.slice(index * partBytes, (index + 1) * partBytes), {
                uploadId,
                partNumber: index + 1,
            });
            parts[index] = ["Part", [["PartNumber", index + 1], ["ETag", response.getResponseHeader("etag")]]];
        });
        const body = xml([["CompleteMultipartUpload", parts]]);
        await retrying(signal, () => s3Document("POST", bucket, key, { uploadId }, { body }));
    } catch (error) {
        // If this fails too, the parts stay until a lifecycle rule or a client aborts the upload.
        await s3("DELETE", bucket, key, { uploadId }).catch(() => {});
        throw error;
    }
}

/** Asks before files may replace objects; resolves to whether the upload may begin. */
async function mayReplace({ bucket, prefix }, files) {
    const names = [...new Set(files.map(({ path }) => path.replace(/\/.*/s, "/")))];
    const existing = [];
    let isKnown = names.length <= CHECKS_MAX;
    await inParallel(isKnown ? names : [], async (top) => {
        const root = await s3Document("GET", bucket, "", {
            "list-type": 2,
            prefix: prefix + top,
            "max-keys": 1,
            "encoding-type": "url",
        });
        const found = root.querySelector("Contents > Key")?.textContent;
        if (found && (top.endsWith("/") || decodeURIComponent(found) === prefix + top)) existing.push(top);
    }).catch(() => isKnown = false);
    if (isKnown && !existing.length) return true;
    return dialog("Replace existing objects?", [
        h(
            "p",
            null,
            isKnown
                ? [
                    "This folder already has ",
                    name(existing.slice(0, 5).join(", ")),
                    existing.length > 5 && " and more",
                    ".",
                ]
                : "It was not checked whether this folder has these names already.",
        ),
        h(
            "p",
            null,
            "A file replaces the object of its name. Unless the bucket keeps old versions, that object is lost.",
        ),
    ], { action: "Upload and replace", isDangerous: true });
}

/** Uploads files into a folder, and shows the progress. Resolves at the end, to whether anything was tried. */
export async function upload(place, files) {
    if (!files.length || !await mayReplace(place, files)) return false;
    const controller = new AbortController();
    const total = files.reduce((sum, { file }) => sum + file.size, 0);
    const failures = [];
    let [sent, stored] = [0, 0];

    const [status, bar] = [h("p"), progress("Upload", 0, total)];
    const view = stack(
        h("div", null, status, bar),
        h("div.row", null, button("Cancel upload", () => controller.abort())),
    );
    function report() {
        status.textContent = `Uploading: ${number(stored)} of ${count(files.length, "file")}, ${bytes(sent)} of ${
            bytes(total)
        }`;
        bar.value = sent;
    }
    report();
    panel.append(view);
    panel.hidden = false;
    running.add(controller);
    await inParallel(files, async (item) => {
        try {
            controller.signal.throwIfAborted();
            await store(place.bucket, place.prefix + item.path, item.file, controller.signal, (change) => {
                sent += change;
                report();
            });
            stored++;
            report();
        } catch (error) {
            failures.push({ ...item, reason: controller.signal.aborted ? "Cancelled." : error.message });
        }
    });
    running.delete(controller);

    function close() {
        view.remove();
        panel.hidden = !panel.children.length;
    }
    function retry() {
        close();
        return upload(place, failures);
    }
    show(
        view,
        failures.length
            ? notice("bad", `${number(failures.length)} of ${count(files.length, "file")} not uploaded.`)
            : notice("good", `Uploaded ${count(stored, "file")}, ${bytes(total)}.`),
        failures.slice(0, FAILURES_SHOWN).map(({ path, reason }) =>
            h("div", null, h("p", null, name(path)), muted(reason))
        ),
        failures.length > 0 && h("div.row", null, button("Try these again", retry), button("Dismiss", close)),
    );
    if (!failures.length) setTimeout(close, 5000);
    return true;
}
