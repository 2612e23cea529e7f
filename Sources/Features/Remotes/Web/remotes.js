// The page Remotes: the other stores from which imports read, and to which replication writes.
import { call } from "./api.js";
import { button, card, checkbox, dialog, field, h, heading, muted, name, named, notice, row, table } from "./dom.js";

const address = (remote) => `/v1/remotes/${encodeURIComponent(remote)}`;

/** Adds a remote, or replaces the key of `old`; the node tries the key first. Resolves to whether it has done so. */
function edit(old) {
    return dialog(old ? `Change ${old.name}` : "Add a remote", [
        field("Name", { name: "name", required: true, value: old?.name, readonly: Boolean(old) }),
        field("URL", {
            name: "url",
            required: true,
            value: old?.url,
            readonly: Boolean(old),
            hint: "As the nodes reach it: https://minio.example:9000",
        }),
        field("Access key", { name: "access_key", required: true, value: old?.access_key }),
        field("Secret key", { name: "secret_key", type: "password", required: true }),
        field("Region", { name: "region", value: old?.region, hint: "Optional." }),
        field("CA certificates", {
            name: "ca_certificates",
            rows: 3,
            hint: "For a private CA, as PEM. Enter them again with each change.",
        }),
        !old && checkbox("Allow http:// to another machine, so that objects travel readable", { name: "allow_http" }),
    ], {
        action: "Save",
        submit: (values) =>
            call("POST", "/v1/remotes", {
                ...values,
                region: values.region || null,
                allow_http: "allow_http" in values,
            }),
    });
}

/** The names of all remotes. If there is none it offers to add one, and is empty only if the user declines. */
export async function remoteNames() {
    const list = async () => (await call("GET", "/v1/remotes")).remotes.map((remote) => remote.name);
    const names = await list();
    return names.length || !await edit() ? names : await list();
}

/**
 * Two fields that choose a remote, and one of its buckets.
 * A key that is limited to single buckets cannot list them, so the second field takes any name, too.
 */
export function remoteBucketFields(names, label) {
    const bucket = field(label, {
        name: "there",
        required: true,
        suggestions: [],
        hint: "Choose one, or enter its name.",
    });
    const remote = field("Remote", { name: "remote", options: named(names), onchange: suggest });
    async function suggest() {
        const asked = remote.querySelector("select").value;
        const list = bucket.querySelector("datalist");
        list.replaceChildren();
        const listed = await call("GET", `${address(asked)}/buckets`).catch(() => null);
        if (asked !== remote.querySelector("select").value) return;
        list.replaceChildren(...(listed?.buckets ?? []).map((value) => h("option", { value })));
    }
    suggest();
    return [remote, bucket];
}

function line(page, remote) {
    const action = (text, work, style) => button(text, work, { style, label: `${text}: ${remote.name}` });
    async function check() {
        await call("POST", `${address(remote.name)}/check`);
        await dialog(remote.name, notice("good", "The store accepts the key."));
    }
    const forget = () =>
        dialog(`Delete ${remote.name}`, muted("What uses it fails, and goes on with any store that gets this name."), {
            action: "Delete",
            isDangerous: true,
            submit: () => call("DELETE", address(remote.name)),
        });
    return [
        name(remote.name),
        name(remote.url),
        name(remote.access_key),
        row(
            action("Try", check),
            action("Change", async () => await edit(remote) && page.reload()),
            action("Delete", async () => await forget() && page.reload(), "danger"),
        ),
    ];
}

export async function remotes(page) {
    const title = heading(
        "Remotes",
        button("Add remote", async () => await edit() && page.reload(), { style: "primary" }),
    );
    page.show(title);
    const { remotes } = await call("GET", "/v1/remotes");
    page.show(
        title,
        card(
            "Other S3 stores",
            remotes.length
                ? table(
                    ["Remote|name", "URL|name wide", "Access key|name wide", ""],
                    remotes.map((remote) => line(page, remote)),
                )
                : muted("Add a store to import its buckets, or to replicate buckets to it."),
        ),
    );
}
