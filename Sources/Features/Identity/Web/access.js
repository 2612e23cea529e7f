// The page Access: users, groups, policies, issuers and roles.

import { call } from "./api.js";
import {
    badge,
    button,
    card,
    checkbox,
    dialog,
    field,
    form,
    h,
    heading,
    muted,
    name,
    notice,
    row,
    show,
    table,
} from "./dom.js";

const split = (text, separator = /\s+/) => text.split(separator).map((part) => part.trim()).filter(Boolean);
const listed = (names) => name(names.join(", "));
const titled = (entry) => [name(entry.name), " ", entry.disabled && badge("disabled", "warn")];

/** A box for each of `entries`; `chosen` returns the names of those that are ticked. */
function choices(label, entries, ticked = []) {
    const box = (entry) =>
        checkbox(name(entry.name), { name: `${label}/${entry.name}`, checked: ticked.includes(entry.name) });
    return h("div.field", { role: "group", "aria-label": label }, h("strong", null, label), row(entries.map(box)));
}

const chosen = (label, values) =>
    Object.keys(values).filter((key) => key.startsWith(`${label}/`)).map((key) => key.slice(label.length + 1));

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
            choices("Policies", all.policies, user.policies),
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
        ) => [choices("Members", all.users, group.members), choices("Policies", all.policies, group.policies)],
        entry: (values) => ({ members: chosen("Members", values), policies: chosen("Policies", values) }),
        loss: "Its members lose its policies, also those that deny.",
    },
    policies: {
        noun: "policy",
        columns: ["Policy|name"],
        cells: (policy) => [[titled(policy), policy.built_in && badge("built in"), policy.minio && badge("MinIO")]],
        fields: (
            policy,
        ) => [
            field("Document", {
                name: "document",
                rows: 14,
                required: true,
                value: policy.document,
                readonly: policy.built_in,
            }),
        ],
        entry: (values, old) => ({ document: values.document, minio: old.minio }),
        loss: "This works only if it is attached nowhere.",
    },
    issuers: {
        noun: "issuer",
        columns: ["Issuer|name", "URL|name"],
        cells: (issuer) => [titled(issuer), name(issuer.url)],
        fields: (issuer) => [
            field("URL", { name: "url", required: true, value: issuer.url, hint: "Exactly as in the claim iss." }),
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
        entry: ({ url, ca, token, scopes, secret }) => ({
            url,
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
                options: all.issuers.map(({ name }) => [name, name]),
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
            choices("Policies", all.policies, role.policies),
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
            session_seconds: old.session_seconds,
        }),
        loss: "Its sessions and their jobs end.",
    },
};

function section(page, kind, all) {
    const { noun, columns, cells, fields, entry, loss } = KINDS[kind];
    const address = (old) => `/v1/identities/${kind}/${encodeURIComponent(old.name)}`;
    const ask = async (...question) => await dialog(...question) && page.reload();

    function edit(old = {}) {
        function submit(values) {
            return call("PUT", `/v1/identities?only_new=${!old.name}`, {
                [kind]: [{ name: old.name ?? values.name, ...entry(values, old) }],
            });
        }
        const content = [!old.name && field("Name", { name: "name", required: true }), fields(old, all)];
        return ask(old.name ? [`The ${noun} `, name(old.name)] : `New ${noun}`, content, {
            action: !old.built_in && "Save",
            submit,
        });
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
        const toggle = () => call("PATCH", address(old), { disabled: !old.disabled });
        return row(
            labelled(old.built_in ? "Show" : "Edit", () => edit(old)),
            old.disabled === false &&
                confirmed("Disable", "Its requests are refused, and its sessions and jobs end for good.", toggle),
            old.disabled && confirmed("Enable", "Its earlier sessions stay ended.", toggle),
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

function explanation() {
    const fields = row(
        field("User, key or role/NAME", { name: "user", required: true }),
        field("Action", { name: "action", required: true, value: "s3:GetObject" }),
        field("Bucket", { name: "bucket", required: true }),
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
    const all = await call("GET", "/v1/identities");
    page.show(heading("Access"), Object.keys(KINDS).map((kind) => section(page, kind, all)), explanation());
}
