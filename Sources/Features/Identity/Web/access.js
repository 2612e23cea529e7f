// The page Access: users, groups, policies, issuers and roles.

import { allBuckets, call } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    choices,
    chosen,
    dialog,
    field,
    form,
    h,
    heading,
    muted,
    name,
    named,
    notice,
    row,
    show,
    table,
} from "./dom.js";
import { createKey } from "./keys.js";

const split = (text, separator = /\s+/) => text.split(separator).map((part) => part.trim()).filter(Boolean);
const listed = (names) => name(names.join(", "));
const titled = (entry) => [name(entry.name), " ", entry.disabled && badge("disabled", "warn")];

const names = (entries) => entries.map((entry) => entry.name);

const allow = (Action, ...Resource) => ({ Effect: "Allow", Action, Resource });
const READS = ["s3:GetObject", "s3:GetObjectTagging", "s3:GetObjectVersion", "s3:GetObjectVersionTagging"];
const WRITES = [
    "s3:PutObject",
    "s3:PutObjectTagging",
    "s3:DeleteObject",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
];
const LISTS = ["s3:ListBucket", "s3:GetBucketLocation"];

/** The statements with which a new policy begins, for the ARN of a bucket. */
const TEMPLATES = {
    "Read a bucket": (arn) => [allow(LISTS, arn), allow(READS, `${arn}/*`)],
    "Read and write a bucket": (
        arn,
    ) => [allow([...LISTS, "s3:ListBucketMultipartUploads"], arn), allow([...READS, ...WRITES], `${arn}/*`)],
    "Only upload to a bucket": (arn) => [allow(["s3:PutObject", "s3:AbortMultipartUpload"], `${arn}/*`)],
    "A folder for each user": (arn) => [
        { ...allow(["s3:ListBucket"], arn), Condition: { StringLike: { "s3:prefix": "${aws:username}/*" } } },
        allow([...READS, ...WRITES], arn + "/${aws:username}/*"),
    ],
};

/** The fields of a policy. A new one begins from a template, which replaces the document whenever it is chosen. */
function policyFields(policy, all) {
    const editor = field("Document", {
        name: "document",
        rows: 14,
        required: true,
        value: policy.document,
        readonly: policy.built_in,
    });
    if (policy.name) return editor;
    const template = field("Template", { options: named(Object.keys(TEMPLATES)), onchange: apply });
    const bucket = field("For the bucket", {
        options: named(all.buckets.length ? all.buckets : ["BUCKET"]),
        onchange: apply,
    });
    function apply() {
        const [kind, target] = [template, bucket].map((choice) => choice.querySelector("select").value);
        const Statement = TEMPLATES[kind](`arn:aws:s3:::${target}`);
        editor.querySelector("textarea").value = JSON.stringify({ Version: "2012-10-17", Statement }, null, 2);
    }
    apply();
    return [row(template, bucket), editor];
}

/** For each kind: its table, the fields of its dialog, the entry that their values give, and what a deletion does. */
const KINDS = {
    users: {
        noun: "user",
        columns: ["User|name", "Policies|name", "Groups|name"],
        cells: (
            user,
            all,
        ) => [
            titled(user),
            listed(user.policies),
            listed(all.groups.filter((group) => group.members.includes(user.name)).map((group) => group.name)),
        ],
        fields: (user, all) => [
            choices("Policies", names(all.policies), user.policies),
            checkbox("May create buckets without a policy", { name: "creates", checked: user.creates_buckets ?? true }),
        ],
        entry: (values) => ({ policies: chosen("Policies", values), creates_buckets: "creates" in values }),
        loss: "Its keys are deleted, too. Its buckets and grants stay.",
    },
    groups: {
        noun: "group",
        columns: ["Group|name", "Policies|name", "Members|name wide"],
        cells: (group) => [titled(group), listed(group.policies), listed(group.members)],
        fields: (
            group,
            all,
        ) => [
            choices("Members", names(all.users), group.members),
            choices("Policies", names(all.policies), group.policies),
        ],
        entry: (values) => ({ members: chosen("Members", values), policies: chosen("Policies", values) }),
        loss: "Its members lose its policies, also those that deny.",
    },
    policies: {
        noun: "policy",
        columns: ["Policy|name"],
        cells: (policy) => [[titled(policy), policy.built_in && badge("built in"), policy.minio && badge("MinIO")]],
        fields: policyFields,
        entry: (values, old) => ({ document: values.document, minio: old.minio }),
        loss: "This works only if it is attached nowhere.",
    },
    issuers: {
        noun: "issuer",
        columns: ["Issuer|name", "URL|name"],
        cells: (issuer) => [titled(issuer), name(issuer.url)],
        fields: (issuer) => [
            field("URL", { name: "url", required: true, value: issuer.url, hint: "Exactly as in the claim iss." }),
            field("Inner address", {
                name: "inner",
                value: issuer.discovery_url,
                hint: "Optional: where the nodes reach it, if not at its URL.",
            }),
            checkbox("Accept plain HTTP; a machine on that path can forge tokens", {
                name: "plain",
                checked: issuer.allow_http,
            }),
            field("CA file", { name: "ca", value: issuer.ca_file, hint: "Optional: a PEM file on every node." }),
            field("Token file", {
                name: "token",
                value: issuer.token_file,
                hint: "Only for Kubernetes: a file on every node.",
            }),
            field("Scopes", {
                name: "scopes",
                value: issuer.scopes?.join(" "),
                hint: "Optional, for the console: email groups",
            }),
            field("Client secret", {
                name: "secret",
                type: "password",
                hint: "For the console, unless its client is public. Enter it again with each change.",
            }),
        ],
        entry: ({ url, inner, plain, ca, token, scopes, secret }) => ({
            url,
            discovery_url: inner || undefined,
            allow_http: plain !== undefined,
            ca_file: ca,
            token_file: token,
            scopes: split(scopes),
            client_secret: secret || undefined,
        }),
        loss: "This works only if no role has it.",
    },
    roles: {
        noun: "role",
        columns: ["Role|name", "Issuer|name wide", "Claims|name wide", "Policies|name"],
        cells: (
            role,
        ) => [
            [titled(role), role.console === "cluster" && badge("administers")],
            name(role.issuer),
            listed(role.claims),
            listed(role.policies),
        ],
        fields: (role, all) => [
            field("Issuer", {
                name: "issuer",
                required: true,
                value: role.issuer,
                hint: !all.issuers.length && "Add an issuer first.",
                options: named(names(all.issuers)),
            }),
            field("Audience", {
                name: "audience",
                required: true,
                value: role.audience,
                hint: "The claim aud; for the console the client id.",
            }),
            field("Claims", {
                name: "claims",
                rows: 3,
                required: true,
                value: role.claims?.join("\n"),
                hint: "One CLAIM=PATTERN in each line. A change ends the role’s sessions.",
            }),
            choices("Policies", names(all.policies), role.policies),
            field("Variables", {
                name: "passed",
                value: role.passed_claims?.join(", "),
                hint:
                    "Optional: what its policies may read from a token as jwt:NAME, such as preferred_username, groups",
            }),
            field("Console", {
                name: "console",
                value: role.console,
                options: [["off", "No sign-in"], ["buckets", "Buckets"], ["cluster", "All pages: an administrator"]],
            }),
        ],
        entry: (values, old) => ({
            issuer: values.issuer,
            audience: values.audience,
            claims: split(values.claims, "\n"),
            policies: chosen("Policies", values),
            console: values.console,
            policy_claim: old.policy_claim,
            passed_claims: split(values.passed, ","),
            session_seconds: old.session_seconds,
        }),
        loss: "Its sessions and their jobs end.",
    },
};

function section(page, kind, all) {
    const { noun, columns, cells, fields, entry, loss } = KINDS[kind];
    const address = (old) => `/v1/identities/${kind}/${encodeURIComponent(old.name)}`;
    const ask = async (...question) => await dialog(...question) && page.reload();

    async function edit(old = {}) {
        let created;
        function submit(values) {
            created = values.name;
            return call("PUT", `/v1/identities?only_new=${!old.name}`, {
                [kind]: [{ name: old.name ?? values.name, ...entry(values, old) }],
            });
        }
        const content = [!old.name && field("Name", { name: "name", required: true }), fields(old, all)];
        const title = old.name ? [`The ${noun} `, name(old.name)] : `New ${noun}`;
        if (!await dialog(title, content, { action: !old.built_in && "Save", submit })) return;
        if (kind === "users" && created) await createKey(page, created);
        page.reload();
    }
    function actions(old) {
        const labelled = (text, run, style) => button(text, run, { style, label: `${text} ${noun} ${old.name}` });
        const confirmed = (action, text, submit, style) =>
            labelled(
                action,
                () =>
                    ask([`${action} the ${noun} `, name(old.name), "?"], h("p", null, text), {
                        action,
                        submit,
                        isDangerous: action !== "Enable",
                    }),
                style,
            );
        const [disabling, enabling] = kind === "groups"
            ? [loss, "Its members get its policies again."]
            : ["Its requests are refused, and its sessions and jobs end for good.", "Its earlier sessions stay ended."];
        const toggle = () => call("PATCH", address(old), { disabled: !old.disabled });
        return row(
            labelled(old.built_in ? "Show" : "Edit", () => edit(old)),
            old.disabled === false &&
                confirmed("Disable", disabling, toggle),
            old.disabled && confirmed("Enable", enabling, toggle),
            !old.built_in && confirmed("Delete", loss, () => call("DELETE", address(old)), "danger"),
        );
    }
    return card(
        [kind[0].toUpperCase() + kind.slice(1), button(`Add ${noun}`, () => edit())],
        all[kind].length
            ? table([...columns, "|fit"], all[kind].map((old) => [...cells(old, all), actions(old)]))
            : muted(`There are no ${kind}.`),
    );
}

function explanation(all) {
    const fields = row(
        field("User, key or role/NAME", { name: "user", required: true, suggestions: names(all.users) }),
        field("Action", { name: "action", required: true, value: "s3:GetObject" }),
        field("Bucket", { name: "bucket", required: true, suggestions: all.buckets }),
        field("Object", { name: "key" }),
    );
    async function submit(values, outcome) {
        const { allowed, reason } = await call("GET", `/v1/explanation?${new URLSearchParams(values)}`);
        show(outcome, notice(allowed ? "good" : "warn", allowed ? "Allowed by " : "Denied by ", name(reason), "."));
    }
    return card("Explain a decision", form(fields, h("button.primary", null, "Explain"), submit));
}

export async function access(page) {
    page.show(heading("Access"));
    const [identities, buckets] = await Promise.all([call("GET", "/v1/identities"), allBuckets().catch(() => [])]);
    const all = { ...identities, buckets };
    page.show(heading("Access"), Object.keys(KINDS).map((kind) => section(page, kind, all)), explanation(all));
}
