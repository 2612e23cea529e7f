// The settings of a bucket: versioning, snapshots, object lock, encryption, quota, lifecycle, CORS, events and policy.

import { call, children, findBucket, s3, s3Document, session, text, xml } from "./api.js";
import { setVersioning, usedBytes } from "./buckets.js";
import {
    badge,
    button,
    card,
    checkbox,
    dialog,
    facts,
    failure,
    field,
    form,
    h,
    heading,
    href,
    muted,
    name,
    named,
    notice,
    path,
    show,
    table,
} from "./dom.js";
import { bytes, count, parseBytes, time } from "./format.js";
import { bucketLock } from "./lock.js";
import { bucketSnapshots } from "./snapshots.js";

/** The response with a document of the bucket; null if it has none. */
async function read(bucket, kind) {
    if (bucket.documents && !bucket.documents.includes(kind)) return null;
    try {
        return await s3("GET", bucket.name, "", { [kind]: "" });
    } catch (error) {
        if (error.status === 404 && error.code !== "NoSuchBucket") return null;
        throw error;
    }
}

/** Replaces or deletes a document, unless it differs by now from the response `shown`. */
async function write(bucket, kind, shown, body) {
    const present = await read(await findBucket(bucket.name), kind);
    if (present?.responseText !== shown?.responseText) {
        throw new Error(
            "This setting was changed elsewhere since the page was loaded. Reload the page, and repeat your change.",
        );
    }
    await s3(body ? "PUT" : "DELETE", bucket.name, "", { [kind]: "" }, { body });
}

async function versioning(page, bucket) {
    const status = text((await s3("GET", bucket.name, "", { versioning: "" })).responseXML.documentElement, "Status");
    const isOn = status === "Enabled";
    async function toggle() {
        const effect = isOn
            ? "From now on, an object that is written and then replaced or deleted is lost. The versions that exist stay."
            : "Replaced and deleted objects are kept as old versions, and take space. Versioning can be suspended later, but not removed.";
        const action = isOn ? "Suspend" : "Enable";
        const submit = () => setVersioning(bucket.name, isOn ? "Suspended" : "Enabled");
        if (await dialog(`${action} versioning`, h("p", null, effect), { action, submit, isDangerous: isOn })) {
            page.reload();
        }
    }
    return card(
        ["Versioning", !bucket.documents?.includes("objectLock") && button(isOn ? "Suspend" : "Enable", toggle)],
        h(
            "p",
            null,
            isOn
                ? "Enabled: replaced and deleted objects can be restored."
                : `${status ? "Suspended" : "Off"}: a replaced or deleted object is gone.`,
        ),
    );
}

async function encryption(page, bucket) {
    const root = bucket.documents?.includes("encryption") !== false &&
        await s3Document("GET", bucket.name, "", { encryption: "" }).catch((error) => {
            if (error.code !== "ServerSideEncryptionConfigurationNotFoundError") throw error;
        });
    const isOn = Boolean(root && root.querySelector("SSEAlgorithm"));
    const blocked = root && root.querySelector("EncryptionType")?.textContent;
    async function toggle() {
        const rule = [
            !isOn && ["ApplyServerSideEncryptionByDefault", [["SSEAlgorithm", "AES256"]]],
            blocked && ["BlockedEncryptionTypes", [["EncryptionType", blocked]]],
        ].filter(Boolean);
        const body = rule.length ? xml([["ServerSideEncryptionConfiguration", [["Rule", rule]]]]) : undefined;
        const submit = () => s3(body ? "PUT" : "DELETE", bucket.name, "", { encryption: "" }, { body });
        const effect = isOn
            ? "Objects that are encrypted stay so."
            : "Objects that exist stay plain. Without the cluster's key file encrypted objects are lost.";
        if (
            await dialog("Encryption", h("p", null, effect), {
                action: isOn ? "Turn off" : "Turn on",
                submit,
                isDangerous: isOn,
            })
        ) page.reload();
    }
    const key = root && (root.querySelector("KMSMasterKeyID")?.textContent ?? "default");
    return card(
        ["Encryption", button(isOn ? "Turn off" : "Turn on", toggle)],
        h(
            "p",
            null,
            isOn
                ? `New objects are encrypted with the key ${key}.`
                : "Off: new objects are plain, unless a client or the setting encryption.all asks for encryption.",
            blocked === "SSE-C" && " Keys of clients (SSE-C) are refused.",
        ),
    );
}

function size(page, { name, usage, quota }) {
    async function edit() {
        const fields = [
            field("Size", { name: "bytes", value: quota?.bytes, hint: "For example 500 GiB. Empty for no limit." }),
            field("Objects", {
                name: "objects",
                type: "number",
                min: 0,
                value: quota?.objects,
                hint: "Empty for no limit.",
            }),
        ];
        const submit = (values) =>
            call("PUT", "/v1/quotas", {
                bucket: name,
                bytes: parseBytes(values.bytes),
                objects: values.objects ? Number(values.objects) : undefined,
            });
        if (await dialog("Set the quota", fields, { action: "Save", submit })) page.reload();
    }
    const limits = [
        quota?.bytes != null && bytes(quota.bytes),
        quota?.objects != null && count(quota.objects, "object"),
    ].filter(Boolean);
    return card(
        ["Size", session.admin && usage && button("Set quota", edit)],
        usage
            ? facts([
                ["Current", `${bytes(usage.bytes)} in ${count(usage.objects, "object")}`],
                [
                    "Old versions",
                    usage.old_versions > 0 && `${bytes(usage.old_bytes)} in ${count(usage.old_versions, "version")}`,
                ],
                [
                    "Open uploads",
                    usage.uploads > 0 && `${bytes(usage.upload_bytes)} in ${count(usage.uploads, "upload")}`,
                ],
                ["Quota", limits.length ? `${limits.join(" and ")}; ${bytes(usedBytes(usage))} used` : "none"],
            ])
            : muted("The size is shown to the bucket’s owner, once the nodes have counted it."),
    );
}

const all = (rule, tag) => [...rule.getElementsByTagName(tag)].map((element) => element.textContent);
const days = (label, key, hint) => field(label, { name: key, type: "number", min: 1, hint });

const LIFECYCLE = {
    kind: "lifecycle",
    title: "Lifecycle",
    root: "LifecycleConfiguration",
    element: "Rule",
    none: "No rules: objects stay until they are deleted.",
    columns: ["Applies to|name", "Deletes|name"],
    cells(rule) {
        const each = (tag, describe) => all(rule, tag).filter(Boolean).map(describe);
        const filters = [
            ...each("Prefix", (prefix) => `keys that begin with “${prefix}”`),
            ...each("Key", (key, index) => `tag ${key}=${all(rule, "Value")[index]}`),
            ...each("ObjectSizeGreaterThan", (size) => `larger than ${bytes(size)}`),
            ...each("ObjectSizeLessThan", (size) => `smaller than ${bytes(size)}`),
        ];
        const actions = [
            ...each("Days", (value) => `objects after ${count(value, "day")}`),
            ...each("Date", (date) => `objects from ${time(date)} on`),
            ...each("NoncurrentDays", (value) => `old versions after ${count(value, "day")}`),
            ...each("NewerNoncurrentVersions", (value) => `but not the newest ${value}`),
            ...each("DaysAfterInitiation", (value) => `open uploads after ${count(value, "day")}`),
            ...all(rule, "ExpiredObjectDeleteMarker").includes("true") ? ["delete markers without versions"] : [],
        ];
        return [[
            name(filters.join(", ") || "all objects"),
            " ",
            text(rule, "Status") === "Disabled" && badge("disabled"),
        ], actions.join(", ")];
    },
    fields: () => [
        field("Prefix", { name: "prefix", hint: "For example logs/. Empty for the whole bucket." }),
        days("Delete objects after days", "current"),
        days("Delete old versions after days", "old"),
        days("Abort open uploads after days", "uploads"),
        notice(
            "warn",
            "The rule also applies to what the bucket has now. Objects and versions that are old enough are deleted soon.",
        ),
    ],
    rule: ({ prefix, current, old, uploads }) => [
        ["Filter", [["Prefix", prefix]]],
        ["Status", "Enabled"],
        ["Expiration", current ? [["Days", current]] : null],
        ["NoncurrentVersionExpiration", old ? [["NoncurrentDays", old]] : null],
        ["AbortIncompleteMultipartUpload", uploads ? [["DaysAfterInitiation", uploads]] : null],
    ],
};

const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE"];

const CORS = {
    kind: "cors",
    title: "CORS",
    root: "CORSConfiguration",
    element: "CORSRule",
    none: "No rules. A rule lets the scripts of a web site send requests to this bucket.",
    columns: ["Origins|name", "Methods|name", "Headers|name wide"],
    cells: (rule) => ["AllowedOrigin", "AllowedMethod", "AllowedHeader"].map((tag) => name(all(rule, tag).join(", "))),
    fields: () => [
        field("Origin", { name: "origin", required: true, hint: "For example https://app.example.com, or * for all." }),
        h("div.row", null, METHODS.map((method) => checkbox(method, { name: method, checked: method === "GET" }))),
    ],
    rule: (values) => [
        ["AllowedOrigin", values.origin],
        ...METHODS.filter((method) => values[method]).map((method) => ["AllowedMethod", method]),
        ["AllowedHeader", "*"],
        ["ExposeHeader", "ETag"],
    ],
};

const EVENT_GROUPS = {
    ObjectCreated: "Writes and copies",
    ObjectRemoved: "Deletions",
    LifecycleExpiration: "Expiry",
    ObjectTagging: "Tags",
};

const EVENTS = {
    kind: "notification",
    title: "Events",
    root: "NotificationConfiguration",
    element: "QueueConfiguration",
    // S3 has no request that deletes this document.
    empty: "<NotificationConfiguration/>",
    none: "No rules. A rule tells a webhook of changes in this bucket.",
    columns: ["Webhook|name", "Events|name", "Keys|name wide"],
    cells: (rule) => [
        name(rule.querySelector("Queue, Topic, CloudFunction").textContent),
        all(rule, "Event").join(", "),
        name(all(rule, "Name").map((end, index) => `${end} “${all(rule, "Value")[index]}”`).join(", ") || "all"),
    ],
    fields: async (bucket) => [
        webhookField(await s3Document("GET", bucket.name, "", { "triolet-webhooks": "" })),
        h(
            "div.row",
            null,
            Object.entries(EVENT_GROUPS).map(([group, label]) => checkbox(label, { name: group, checked: true })),
        ),
        field("Prefix", { name: "prefix", hint: "Optional, for example uploads/." }),
        field("Suffix", { name: "suffix", hint: "Optional, for example .jpg." }),
    ],
    rule: (values) => [
        ["Queue", `arn:aws:sqs:::${values.webhook}`],
        ...Object.keys(EVENT_GROUPS).filter((group) => values[group]).map((group) => ["Event", `s3:${group}:*`]),
        ["Filter", [[
            "S3Key",
            ["prefix", "suffix"].filter((end) => values[end]).map((
                end,
            ) => ["FilterRule", [["Name", end], ["Value", values[end]]]]),
        ]]],
    ],
};

function webhookField(list) {
    const names = children(list, "Name").map((element) => element.textContent);
    if (!names.length) throw new Error("No webhook allows this bucket. An administrator adds one on the page Events.");
    return field("Webhook", { name: "webhook", options: named(names) });
}

/** A document that is a list of rules. Adding or removing one leaves the others as they are. */
async function rules(page, bucket, type) {
    const shown = await read(bucket, type.kind);
    const elements = shown ? [...shown.responseXML.documentElement.children] : [];
    const sources = elements.map((element) => new XMLSerializer().serializeToString(element));
    const save = (list) =>
        write(bucket, type.kind, shown, list.length ? `<${type.root}>${list.join("")}</${type.root}>` : type.empty);
    async function add() {
        const submit = (values) => save([...sources, xml([[type.element, type.rule(values)]])]);
        if (await dialog(`${type.title}: add a rule`, await type.fields(bucket), { action: "Add", submit })) {
            page.reload();
        }
    }
    async function remove(index) {
        const submit = () => save(sources.toSpliced(index, 1));
        const rule = table(type.columns, [type.cells(elements[index])]);
        if (await dialog("Remove this rule?", rule, { action: "Remove", submit, isDangerous: true })) page.reload();
    }
    const lines = elements.map((element, index) => [
        ...type.cells(element),
        button("Remove", () => remove(index), { label: `Remove ${type.title} rule ${index + 1}` }),
    ]);
    return card(
        [type.title, button("Add rule", add, { label: `Add ${type.title} rule` })],
        lines.length ? table([...type.columns, "|fit"], lines) : muted(type.none),
    );
}

function parsePolicy(source) {
    try {
        return JSON.parse(source);
    } catch (error) {
        throw new Error(
            `The policy is not JSON: ${error.message}. Look for a missing or surplus comma, quote or bracket there.`,
        );
    }
}

async function policy(page, bucket) {
    const shown = await read(bucket, "policy");
    const indented = (value) => JSON.stringify(value, null, 2);
    const editor = h(
        "textarea",
        { name: "policy", rows: shown ? 16 : 6, spellcheck: "false", "aria-label": "Policy" },
        shown && indented(JSON.parse(shown.responseText)),
    );
    function addPublicRead() {
        const present = editor.value.trim() ? parsePolicy(editor.value) : { Version: "2012-10-17" };
        const statement = {
            Effect: "Allow",
            Principal: "*",
            Action: "s3:GetObject",
            Resource: `arn:aws:s3:::${bucket.name}/*`,
        };
        editor.value = indented({ ...present, Statement: [present.Statement ?? [], statement].flat() });
        editor.rows = 16;
    }
    async function save() {
        // Without indentation the policy has more room below its limit of 20 KiB.
        const body = editor.value.trim() ? JSON.stringify(parsePolicy(editor.value)) : null;
        const loss = h("p", null, "Every grant and every restriction in the policy ends.");
        if (!body && !await dialog("Delete the policy?", loss, { action: "Delete", isDangerous: true })) return;
        await write(bucket, "policy", shown, body);
        page.reload();
    }
    return card(
        "Policy",
        muted("The policy says who else may use the bucket. The grants of administrators are statements in it."),
        form(editor, [h("button.primary", null, "Save policy"), button("Add public read", addPublicRead)], save),
    );
}

function deletion(bucket) {
    const loss = h(
        "p",
        null,
        "Its policy, grants and rules are lost, and any user can take its name. Only an empty bucket can be deleted.",
    );
    async function submit() {
        await s3("DELETE", bucket.name, "");
        location.hash = href("buckets");
    }
    return button(
        "Delete bucket",
        () =>
            dialog(`Delete the bucket ${bucket.name}?`, loss.cloneNode(true), {
                action: "Delete",
                submit,
                isDangerous: true,
            }),
        { style: "danger" },
    );
}

/** `further` are the cards of features: pairs of a title, and a function that takes the page and the bucket. */
export async function settings(page, further) {
    const bucket = await findBucket(page.parameters.bucket ?? "");
    // A key may have the right to read some of the settings only.
    const section = (title, content) => content.catch((error) => card(title, failure(error)));
    const [versions, ...documents] = await Promise.all([
        section("Versioning", versioning(page, bucket)),
        section("Snapshots", bucketSnapshots(page, bucket)),
        section("Object lock", bucketLock(page, bucket)),
        section("Encryption", encryption(page, bucket)),
        section("Lifecycle", rules(page, bucket, LIFECYCLE)),
        section("CORS", rules(page, bucket, CORS)),
        section("Events", rules(page, bucket, EVENTS)),
        ...further.map(([title, render]) => section(title, render(page, bucket))),
        section("Policy", policy(page, bucket)),
    ]);
    show(
        page.element,
        heading(path(bucket.name, "Settings"), deletion(bucket)),
        bucket.public && notice("warn", "This bucket is public: its policy or its ACL allows requests of all people."),
        h("div.columns", null, size(page, bucket), versions),
        documents,
    );
}
