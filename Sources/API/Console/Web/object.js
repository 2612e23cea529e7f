// One object: preview, metadata, tags, versions, links, and the nodes that have it.

import { call, children, s3, s3Document, session, text, xml } from "./api.js";
import {
    badge,
    button,
    card,
    copyable,
    dialog,
    facts,
    failure,
    field,
    h,
    heading,
    href,
    muted,
    name,
    notice,
    path,
    row,
    stack,
    table,
} from "./dom.js";
import { bytes, count, time } from "./format.js";
import { versionLock } from "./lock.js";
import { transfer } from "./transfer.js";

const IMAGE_BYTES_MAX = 16 << 20;
const TEXT_BYTES_MAX = 128 << 10;
const VERSIONS_MAX = 100;
const IMAGES = { png: "png", jpg: "jpeg", jpeg: "jpeg", gif: "gif", webp: "webp", avif: "avif", svg: "svg+xml" };

export async function download(bucket, key, version) {
    const { url } = await call("POST", "/api/downloads", { bucket, key, version });
    h("a", { href: url, download: true }).click();
}

async function share({ bucket, key, version }) {
    const options = [["900", "15 minutes"], ["3600", "1 hour"], ["86400", "1 day"], ["604800", "7 days"]];
    let url;
    const fields = [
        field("Valid for", { name: "seconds", options, value: "86400" }),
        muted(
            "All who have the link can download the object. It ends early only if your key is deleted or loses the right to read.",
        ),
    ];
    const submit = async (
        { seconds },
    ) => ({ url } = await call("POST", "/api/links", { bucket, key, version, seconds: Number(seconds) }));
    if (await dialog("Share", fields, { action: "Create link", submit })) {
        await dialog("Share", copyable("Link", url, "wrap"));
    }
}

/** An image or the start of a text. An image is shown from a `data:` address, in which no script of an SVG file runs. */
async function preview({ bucket, key, version }, size, type) {
    if (size === 0) return muted("The object is empty.");
    const read = async (headers) =>
        (await s3("GET", bucket, key, { versionId: version }, { isBinary: true, headers })).response;
    const extension = key.split(".").at(-1).toLowerCase();
    const image = Object.values(IMAGES).find((kind) => type.startsWith(`image/${kind}`)) ??
        (Object.hasOwn(IMAGES, extension) && IMAGES[extension]);
    if (image) {
        if (size > IMAGE_BYTES_MAX) return muted(`Images above ${bytes(IMAGE_BYTES_MAX)} have no preview.`);
        const reader = new FileReader();
        reader.readAsDataURL(new Blob([await read()], { type: `image/${image}` }));
        await new Promise((resolve) => reader.onloadend = resolve);
        return h("img.preview", {
            src: reader.result,
            alt: `Preview of ${key}`,
            onerror: (event) => event.target.replaceWith(muted("The object is not a valid image.")),
        });
    }
    const start = await read({ Range: `bytes=0-${TEXT_BYTES_MAX - 1}` });
    if (new Uint8Array(start).includes(0)) {
        return muted("The object is neither an image nor a text. Download it to open it.");
    }
    return [
        h("pre", { tabindex: 0 }, new TextDecoder().decode(start)),
        size > TEXT_BYTES_MAX && muted(`These are the first ${bytes(TEXT_BYTES_MAX)}.`),
    ];
}

function details(head, size) {
    const header = (key) => head.getResponseHeader(key);
    const metadata = head.getAllResponseHeaders().split("\r\n").map((line) => line.match(/^x-amz-meta-(.*?): ?(.*)$/s))
        .filter(Boolean);
    return card(
        "Details",
        facts([
            ["Size", size < 1024 ? count(size, "byte") : `${bytes(size)} (${count(size, "byte")})`],
            ["Modified", time(header("last-modified"))],
            ["Type", header("content-type")],
            ["ETag", h("code", null, header("etag"))],
            ["Storage class", header("x-amz-storage-class") ?? "STANDARD"],
            ["Encoding", header("content-encoding")],
            ["Disposition", header("content-disposition")],
            ["Expiry", header("x-amz-expiration")],
            [
                "Encryption",
                header("x-amz-server-side-encryption-aws-kms-key-id") ?? header("x-amz-server-side-encryption"),
            ],
            ...metadata.map(([, key, value]) => [name(key), name(value)]),
        ]),
    );
}

async function tags(page, { bucket, key, version }, head) {
    const query = { tagging: "", versionId: version };
    const elements = head.getResponseHeader("x-amz-tagging-count")
        ? (await s3Document("GET", bucket, key, query)).querySelectorAll("Tag")
        : [];
    const pairs = [...elements].map((tag) => [text(tag, "Key"), text(tag, "Value")]);
    async function edit() {
        const lines = [...pairs, ["", ""], ["", ""]].slice(0, 10);
        const inputs = lines.map((pair, index) =>
            row(["Key", "Value"].map((part, side) =>
                h("input", {
                    name: part + index,
                    value: pair[side],
                    placeholder: part,
                    "aria-label": `${part} ${index + 1}`,
                })
            ))
        );
        function submit(values) {
            const set = lines.map((_, index) => index).filter((index) => values[`Key${index}`])
                .map((index) => ["Tag", [["Key", values[`Key${index}`]], ["Value", values[`Value${index}`]]]]);
            return s3("PUT", bucket, key, query, { body: xml([["Tagging", [["TagSet", set]]]]) });
        }
        if (
            await dialog("Edit the tags", [muted("A line without a key is removed."), inputs], {
                action: "Save",
                submit,
            })
        ) page.reload();
    }
    return card(
        ["Tags", button("Edit", edit, { label: "Edit tags" })],
        pairs.length ? facts(pairs.map((pair) => pair.map(name))) : muted("No tags."),
    );
}

async function placement({ bucket, key, version }) {
    const { chunks, nodes } = await call(
        "GET",
        `/v1/buckets/${encodeURIComponent(bucket)}/placement?${new URLSearchParams({
            key,
            ...version && { version },
        })}`,
    );
    const share = (
        node,
    ) => [
        node.metadata && (chunks ? "metadata" : "metadata and content"),
        node.chunks && `${node.chunks} of ${count(chunks, "chunk")}`,
    ];
    return card(
        "Nodes",
        facts(nodes.map((node) => [`${node.name} (zone ${node.zone})`, share(node).filter(Boolean).join(", ")])),
        h("small", null, "This is where the layout places it. A node that was down gets its share by repair."),
    );
}

/** The newest versions and delete markers of a key; none if the user may not list them. */
async function listVersions({ bucket, key }) {
    const root = await s3Document("GET", bucket, "", {
        versions: "",
        prefix: key,
        "max-keys": VERSIONS_MAX,
        "encoding-type": "url",
    }).catch((error) => {
        if (error.status !== 403) throw error;
    });
    return [...root?.children ?? []].filter((element) =>
        children(element, "Key").length && decodeURIComponent(text(element, "Key")) === key
    ).map((element) => ({
        id: text(element, "VersionId"),
        isLatest: text(element, "IsLatest") === "true",
        isMarker: element.localName === "DeleteMarker",
        size: Number(text(element, "Size") ?? 0),
        modified: text(element, "LastModified"),
    }));
}

function versionList(page, { bucket, key }, versions) {
    const finish = () => page.parameters.version ? location.hash = href("object", { bucket, key }) : page.reload();
    async function restore(version) {
        const headers = { "x-amz-copy-source": `${bucket}/${encodeURIComponent(key)}?versionId=${version.id}` };
        const effect = [
            h(
                "p",
                null,
                `The version of ${time(version.modified)} is copied, and the copy becomes the current version.`,
            ),
            versions.some(({ id }) => id === "null") &&
            notice("warn", "If versioning is suspended, the copy replaces the version “null” for good."),
        ];
        if (
            await dialog("Restore this version?", effect, {
                action: "Restore",
                submit: () => s3Document("PUT", bucket, key, {}, { headers }),
            })
        ) finish();
    }
    async function erase(version) {
        const loss = version.isMarker
            ? "The delete marker is removed. If it is the current version, the one before it becomes current again."
            : `The version of ${time(version.modified)} (${bytes(version.size)}) is lost for good.`;
        const submit = () => s3("DELETE", bucket, key, { versionId: version.id });
        if (
            !await dialog("Delete this version?", h("p", null, loss), { action: "Delete", submit, isDangerous: true })
        ) return;
        versions.length > 1 ? finish() : location.hash = folderOf(bucket, key);
    }
    const line = (version) => [
        [
            version.isMarker
                ? time(version.modified)
                : h("a", { href: href("object", { bucket, key, version: version.id }) }, time(version.modified)),
            " ",
            version.isLatest && badge("current", "good"),
            " ",
            version.isMarker && badge("delete marker"),
        ],
        h("code", null, version.id),
        !version.isMarker && bytes(version.size),
        row(
            !version.isMarker && !version.isLatest &&
                button("Restore", () => restore(version), { label: `Restore version ${version.id}` }),
            button("Delete", () => erase(version), { style: "danger", label: `Delete version ${version.id}` }),
        ),
    ];
    return card(
        "Versions",
        table(["Written|name", "Id|wide", "Size|number", "|fit"], versions.map(line)),
        versions.length === VERSIONS_MAX && muted(`These are the newest ${VERSIONS_MAX}.`),
    );
}

const parent = (key) => key.slice(0, key.lastIndexOf("/") + 1);
const folderOf = (bucket, key) => href("browse", { bucket, prefix: parent(key) });

export async function object(page) {
    const place = { bucket: "", key: "", ...page.parameters };
    const { bucket, key, version } = place;
    page.show(heading(path(bucket, key)));
    const versions = await listVersions(place);
    const history = (versions.length > 1 || versions.some(({ id }) => id !== "null")) &&
        versionList(page, place, versions);
    if (!version && versions[0]?.isMarker) {
        return page.show(
            heading(path(bucket, key)),
            notice("warn", "This object is deleted. Restore a version to bring it back."),
            history,
        );
    }
    const head = await s3("HEAD", bucket, key, { versionId: version });
    const size = Number(head.getResponseHeader("content-length"));
    const operation = (kind) =>
        button(kind, async () => {
            const isStarted = await transfer(kind, { bucket, prefix: parent(key) }, [{ key, size }]);
            if (isStarted && kind !== "Copy" && !page.signal.aborted) location.hash = folderOf(bucket, key);
        }, { style: kind === "Delete" ? "danger" : "plain" });
    const [content, tagList, nodes] = await Promise.all([
        preview(place, size, head.getResponseHeader("content-type") ?? "").catch(failure),
        tags(page, place, head).catch((error) => card("Tags", failure(error))),
        session.admin && placement(place).catch((error) => card("Nodes", failure(error))),
    ]);
    page.show(
        heading(
            path(bucket, key),
            !version && ["Copy", "Move", "Delete"].map(operation),
            button("Share", () => share(place)),
            button("Download", () => download(bucket, key, version), { style: "primary" }),
        ),
        version &&
            notice(
                "plain",
                "This is version ",
                h("code", null, version),
                ". ",
                h("a", { href: href("object", { bucket, key }) }, "Show the current one"),
                ".",
            ),
        h(
            "div.columns",
            null,
            card("Preview", content),
            stack(details(head, size), versionLock(page, place, head), tagList, nodes),
        ),
        history,
    );
}
