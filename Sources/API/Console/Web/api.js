// Requests to the node: the console's own API, the admin API, and S3.
//
// The session's token is in the storage of this origin, which pages of other ports cannot read. There is no cookie.

import { dialog, notice } from "./dom.js";
import { sentence } from "./format.js";

export const TOKEN = "triolet.session";

/** The report of the present session (`GET /api/session`); empty before the sign-in. */
export const session = {};

/** What the user can do about an error of S3. */
const CURES = {
    AccessDenied: "Ask the bucket’s owner or an administrator for a grant.",
    NoSuchBucket: "Check the name, or choose a bucket from the list.",
    BucketNotEmpty: "Delete its objects, old versions and open uploads first.",
    BucketAlreadyExists: "Choose another name.",
    InvalidBucketName: "A name has 3 to 63 lowercase letters, digits, dots and hyphens.",
    QuotaExceeded: "Delete objects, or ask an administrator to raise the quota.",
    SlowDown: "Wait a moment and try again.",
    ServiceUnavailable: "An administrator sees the state of the cluster on the page Overview.",
    MalformedPolicy: "The bucket keeps its previous policy.",
};

class RequestError extends Error {
    /** `status` is 0 if no response has arrived. */
    constructor(status, message, code) {
        super(message);
        Object.assign(this, { status, code });
    }
}

function send(method, url, { body, headers = {}, isBinary, onProgress, signal }) {
    return new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        const request = new XMLHttpRequest();
        const abort = () => request.abort();
        request.open(method, url);
        const token = localStorage.getItem(TOKEN);
        if (token) request.setRequestHeader("Authorization", `Bearer ${token}`);
        for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
        if (isBinary) request.responseType = "arraybuffer";
        else request.overrideMimeType("text/xml; charset=utf-8");
        if (onProgress) request.upload.onprogress = (event) => onProgress(event.loaded);
        signal?.addEventListener("abort", abort);
        request.onloadend = () => {
            signal?.removeEventListener("abort", abort);
            if (request.status) resolve(request);
            else {reject(
                    new RequestError(
                        0,
                        "The node does not answer. Check that it runs, or open the console of another node.",
                    ),
                );}
        };
        request.send(body);
    });
}

/** The error of a response in the format of the admin API. */
function refusal(status, text) {
    if (status === 401 && session.user) dispatchEvent(new Event("session-ended"));
    try {
        return new RequestError(status, sentence(JSON.parse(text).error.message));
    } catch {
        return new RequestError(status, `The request has failed with status ${status}.`);
    }
}

/**
 * Calls an endpoint below /api or /v1; resolves to its JSON, or to null if it has none.
 * If the node names a loss that the change may cause, the user has to confirm it.
 */
export async function call(method, path, body, signal) {
    const headers = method === "GET" ? {} : { "Content-Type": "application/json" };
    const response = await send(method, path, { body: body && JSON.stringify(body), headers, signal });
    if (response.status >= 300) {
        const error = refusal(response.status, response.responseText);
        const isConfirmed = response.status === 428 &&
            await dialog("Go on?", notice("warn", error.message), { action: "Go on anyway", isDangerous: true });
        if (!isConfirmed) throw error;
        return call(method, `${path}?confirm=true`, body, signal);
    }
    return response.responseText ? JSON.parse(response.responseText) : null;
}

/**
 * Sends a request of S3; resolves to the XMLHttpRequest. Parameters of `query` that are null are left out.
 * Every slash is escaped, since the browser would resolve `..` in a key and so name another object.
 */
export async function s3(method, bucket, key, query = {}, options = {}) {
    const parameters = new URLSearchParams(Object.entries(query).filter(([, value]) => value != null));
    if (/^\.*$/.test(bucket) && (bucket || key) || bucket.includes("/")) throw new Error(CURES.InvalidBucketName);
    const response = await send(
        method,
        `/s3/${encodeURIComponent(key ? `${bucket}/${key}` : bucket)}?${parameters}`,
        options,
    );
    // Chromium logs a violation of the Content Security Policy when it parses anything else as XML.
    const root = !options.isBinary && response.responseText.startsWith("<")
        ? response.responseXML?.documentElement
        : null;
    // A copy or a completion may fail after its status 200 has been sent.
    if (root?.localName === "Error") {
        const code = text(root, "Code");
        const message = text(root, "Message") || code;
        // S3 has no code for full disks that clients retry, so the node answers SlowDown.
        if (message.includes("free disk space")) {
            throw new RequestError(507, "The disks are full. Delete objects, or ask an administrator to add a node.");
        }
        throw new RequestError(response.status, `${sentence(message)} ${CURES[code] ?? ""}`, code);
    }
    if (response.status < 300) return response;
    if (response.status === 403) throw new RequestError(403, `Access denied. ${CURES.AccessDenied}`);
    if (response.status === 404) {
        throw new RequestError(404, "The object does not exist. It may have been moved or deleted.");
    }
    throw refusal(response.status, options.isBinary ? "" : response.responseText);
}

/** Like `s3`, and resolves to the root element of the response. */
export async function s3Document(...request) {
    const root = (await s3(...request)).responseXML?.documentElement;
    if (!root) throw new RequestError(0, "The answer is incomplete. Check the result before you try again.");
    return root;
}

export const children = (element, name) => [...element.children].filter((child) => child.localName === name);
export const text = (element, name) => children(element, name)[0]?.textContent;

/** XML from pairs of name and content, which is a text or further pairs. Pairs without content are left out. */
export function xml(pairs) {
    // deno-lint-ignore no-control-regex
    const escape = (value) => String(value).replace(/[<>&\x00-\x1f]/g, (mark) => `&#${mark.charCodeAt(0)};`);
    return pairs.filter(([, content]) => content != null)
        .map(([name, content]) => `<${name}>${Array.isArray(content) ? xml(content) : escape(content)}</${name}>`).join(
            "",
        );
}

/** The entry of a bucket in the list of the user's buckets; one that is not in it has a name only. */
export async function findBucket(name) {
    return (await call("GET", "/api/buckets")).buckets.find((bucket) => bucket.name === name) ?? { name };
}

/** The names of all buckets of the cluster; it needs the admin token. */
export const allBuckets = async () => (await call("GET", "/v1/buckets")).buckets.map((bucket) => bucket.name);
