// A folder of a bucket. Each page of it is one list request, however many keys the bucket has.

import { children, s3, s3Document, text } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    dialog,
    failure,
    field,
    h,
    heading,
    href,
    name,
    path,
    row,
    show,
    stack,
    table,
} from "./dom.js";
import { bytes, count, time } from "./format.js";
import { download } from "./object.js";
import { transfer } from "./transfer.js";
import { droppedFiles, upload } from "./uploads.js";

const PAGE_KEYS = 200;

/** One page of folders and objects, and in `next` the parameters of the page behind it. */
async function list({ bucket, prefix, search, deleted }, position) {
    const root = await s3Document("GET", bucket, "", {
        ...deleted ? { versions: "" } : { "list-type": 2 },
        ...position,
        prefix: prefix + search,
        delimiter: "/",
        "max-keys": PAGE_KEYS,
        "encoding-type": "url",
    });
    const decoded = (element, tag) => decodeURIComponent(text(element, tag) ?? "");
    const folders = children(root, "CommonPrefixes").map((element) => ({
        key: decoded(element, "Prefix"),
        isFolder: true,
    }));
    const objects = [...root.children]
        .filter((element) => element.localName === "Contents" || text(element, "IsLatest") === "true")
        .map((element) => ({
            key: decoded(element, "Key"),
            size: Number(text(element, "Size") ?? 0),
            modified: text(element, "LastModified"),
            isDeleted: element.localName === "DeleteMarker",
        }));
    // The marker behind a key skips its old versions.
    const next = deleted
        ? { "key-marker": decoded(root, "NextKeyMarker") }
        : { "continuation-token": text(root, "NextContinuationToken") };
    return {
        // The marker of the folder itself is not shown, unless it has content.
        entries: [...folders, ...objects.filter((object) => object.key !== prefix || object.size > 0)],
        next: text(root, "IsTruncated") === "true" && next,
    };
}

function uploadControls(page, place) {
    async function start(files) {
        if (await upload(place, await files)) page.reload();
    }
    function picker(label, style, properties) {
        const input = h("input", { type: "file", hidden: true, "aria-label": label, ...properties });
        input.addEventListener("change", () => {
            const files = [...input.files].map((file) => ({ file, path: file.webkitRelativePath || file.name }));
            input.value = "";
            start(files);
        });
        return [input, button(label, () => input.click(), { style })];
    }
    const mark = (isOver) => document.body.classList.toggle("dropping", isOver);
    const listen = (type, listener) => addEventListener(type, listener, { signal: page.signal });
    listen("dragover", (event) => {
        event.preventDefault();
        mark(event.dataTransfer.types.includes("Files"));
    });
    listen("dragleave", (event) => event.relatedTarget || mark(false));
    listen("drop", (event) => {
        event.preventDefault();
        mark(false);
        start(droppedFiles(event.dataTransfer)).catch((error) => dialog("The files cannot be read", failure(error)));
    });
    return [
        picker("Upload folder", "plain", { webkitdirectory: true }),
        picker("Upload files", "primary", { multiple: true }),
    ];
}

function createFolder({ bucket, prefix }) {
    return dialog("Create a folder", field("Name", { name: "folder", required: true }), {
        action: "Create",
        async submit({ folder }) {
            const key = `${prefix}${folder.replace(/\/$/, "")}/`;
            await s3("PUT", bucket, key, {}, { body: "", headers: { "If-None-Match": "*" } });
            location.hash = href("browse", { bucket, prefix: key });
        },
    });
}

export async function browse(page) {
    const place = { bucket: "", prefix: "", search: "", ...page.parameters };
    place.prefix = place.prefix.replace(/[^/]$/, "$&/");
    const { bucket, prefix } = place;
    const go = (changes) => location.hash = href("browse", { ...place, ...changes });
    const selected = new Set();
    const entries = [];

    const actions = ["Copy", "Move", "Delete"].map((operation) =>
        button(operation, async () => {
            if (await transfer(operation, place, [...selected])) page.reload();
        }, { disabled: true, style: operation === "Delete" ? "danger" : "plain" })
    );
    function select(entry, isSelected) {
        isSelected ? selected.add(entry) : selected.delete(entry);
        for (const action of actions) action.disabled = selected.size === 0;
    }
    function line(entry) {
        const title = entry.key.slice(prefix.lastIndexOf("/") + 1) || "/";
        const target = entry.isFolder
            ? href("browse", { bucket, prefix: entry.key, deleted: place.deleted })
            : href("object", { bucket, key: entry.key });
        const isObject = !entry.isFolder && !entry.isDeleted;
        return [
            !entry.isDeleted && h("input", {
                type: "checkbox",
                "aria-label": `Select ${title}`,
                checked: selected.has(entry),
                onchange: (event) => select(entry, event.target.checked),
            }),
            [
                h(entry.isFolder ? "a.folder" : "a", { href: target }, name(title)),
                " ",
                entry.isDeleted && badge("deleted"),
            ],
            isObject && bytes(entry.size),
            entry.modified && time(entry.modified),
            isObject && button("Download", () => download(bucket, entry.key), { label: `Download ${title}` }),
        ];
    }

    const listing = stack();
    async function load(position) {
        const { entries: more, next } = await list(place, position);
        entries.push(...more);
        const none = place.search
            ? "No name here begins like that."
            : "This folder is empty. Drop files or folders here to upload them.";
        show(
            listing,
            entries.length || next
                ? table(["|fit", "Name|name", "Size|number fit", "Modified|fit wide", "|fit wide"], entries.map(line))
                : h("p.empty", null, none),
            next &&
                row(button("Show more", () => load(next)), h("small", null, `${count(entries.length, "name")} so far`)),
        );
        // The keyboard continues at the first new line.
        if (position) listing.querySelectorAll("tbody a")[entries.length - more.length]?.focus();
    }

    const search = h("input", {
        type: "search",
        value: place.search,
        placeholder: "Name begins with…",
        "aria-label": "Name begins with",
    });
    const onsubmit = (event) => {
        event.preventDefault();
        go({ search: search.value });
    };
    page.show(
        heading(path(bucket, prefix), button("New folder", () => createFolder(place)), uploadControls(page, place)),
        card(
            null,
            h(
                "div.row.spread",
                null,
                row(actions),
                h(
                    "form.row",
                    { onsubmit },
                    checkbox("Show deleted", {
                        checked: Boolean(place.deleted),
                        onchange: (event) => go({ deleted: event.target.checked && "1" }),
                    }),
                    search,
                ),
            ),
            listing,
        ),
    );
    await load().catch((error) => show(listing, failure(error)));
}
