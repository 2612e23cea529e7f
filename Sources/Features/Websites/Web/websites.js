// The web site of a bucket, among its settings. Its owner edits the configuration; all else needs the admin token.

import { call, findBucket, s3, session } from "./api.js";
import { button, card, checkbox, dialog, facts, field, h, muted, name, notice, row, stack, table } from "./dom.js";
import { count, time } from "./format.js";

const at = (bucket) => `/v1/buckets/${encodeURIComponent(bucket)}/website`;
const publication = (bucket) => `/v1/buckets/${encodeURIComponent(bucket)}/website/publication`;
const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;
const STAYS = "An object that is deleted from the bucket stays on the site until the next publish.";
const EXAMPLE = `<WebsiteConfiguration>
  <IndexDocument><Suffix>index.html</Suffix></IndexDocument>
</WebsiteConfiguration>`;

/** The XML of the bucket's website configuration; null if it has none. */
async function configuration(bucket) {
    if (bucket.documents && !bucket.documents.includes("website")) return null;
    try {
        return (await s3("GET", bucket.name, "", { website: "" })).responseText;
    } catch (error) {
        if (error.code === "NoSuchWebsiteConfiguration") return null;
        throw error;
    }
}

/** Shows a dialog whose `submit` changes the site, then the warnings of that change, and then the page anew. */
async function change(page, title, content, { submit, ...options }) {
    let report;
    if (!await dialog(title, content, { ...options, submit: async (values) => report = await submit(values) })) return;
    const warnings = (report?.warnings ?? []).map(sentence).filter((text) => text !== STAYS);
    if (warnings.length) await dialog("Done", warnings.map((text) => notice("warn", text)));
    page.reload();
}

/** Edits the whole configuration over S3, and so with the rights of the key. */
async function editXML(page, bucket) {
    const shown = await configuration(await findBucket(bucket.name));
    const hint = "The document of PutBucketWebsite, with redirects and routing rules. Empty deletes it.";
    const editor = field("Configuration", { name: "xml", rows: 14, value: shown ?? EXAMPLE, hint });
    await change(page, "Website configuration", editor, {
        action: "Save",
        async submit({ xml }) {
            if (await configuration(await findBucket(bucket.name)) !== shown) {
                throw new Error("This setting was changed elsewhere meanwhile. Cancel, and repeat your change.");
            }
            await s3(xml.trim() ? "PUT" : "DELETE", bucket.name, "", { website: "" }, {
                body: xml.trim() || undefined,
            });
        },
    });
}

function setUp(page, site) {
    const fields = [
        field("Index document", { name: "index", required: true, value: site.index_document ?? "index.html" }),
        field("Error document", {
            name: "error",
            value: site.is_enabled ? site.error_document : "404.html",
            hint: "The key of the page for missing and private objects; optional.",
        }),
        checkbox("Make all objects public", { name: "public" }),
        muted(
            "Everyone can then read every object of the bucket, present and future, on the site and on the S3 port. " +
                "Lists, old versions and writes stay private. Otherwise visitors get only what is public already.",
        ),
    ];
    return change(page, "Set up the web site", fields, {
        action: "Save",
        submit: (values) =>
            call("PUT", at(site.bucket), {
                index_document: values.index,
                error_document: values.error,
                make_public: Boolean(values.public),
            }),
    });
}

async function publish(page, site) {
    const { snapshots } = await call("GET", `/v1/buckets/${encodeURIComponent(site.bucket)}/snapshots`);
    const options = snapshots.reverse().map((snapshot) => [
        snapshot.version,
        `${snapshot.name ?? snapshot.version} (${time(snapshot.created)})`,
    ]);
    const fields = [
        field("Snapshot", { name: "snapshot", options: [["", "A new one, of the present objects"], ...options] }),
        field("Snapshots to keep", {
            name: "keep",
            type: "number",
            min: 1,
            max: 50,
            value: 5,
            hint: "A new snapshot deletes the older ones of publications beyond this number, and no others.",
        }),
        notice("warn", STAYS),
    ];
    await change(page, "Publish", fields, {
        action: "Publish",
        submit: ({ snapshot, keep }) =>
            call("POST", publication(site.bucket), snapshot ? { snapshot } : { keep: Number(keep) }),
    });
}

function domains(page, site) {
    const hint = "For example www.example.com. A later bucket of the same name does not inherit it.";
    const add = () =>
        change(page, "Add a domain", field("Domain", { name: "domain", required: true, hint }), {
            action: "Add",
            submit: ({ domain }) => call("POST", "/v1/domains", { domain, bucket: site.bucket }),
        });
    const remove = (domain) =>
        change(page, `Remove ${domain}?`, h("p", null, "Its visitors no longer reach this site."), {
            action: "Remove",
            isDangerous: true,
            submit: () => call("DELETE", `/v1/domains/${encodeURIComponent(domain)}`),
        });
    const lines = site.domains.map((domain) => [
        name(domain),
        button("Remove", () => remove(domain), { label: `Remove ${domain}`, style: "danger" }),
    ]);
    return [lines.length > 0 && table(["Domain|name", "|fit"], lines), row(button("Add domain", add))];
}

function description(site) {
    const links = site.urls.map((url) =>
        h("div", null, h("a", { href: url, target: "_blank", rel: "noreferrer" }, url))
    );
    const published = site.awaits_publication
        ? "Nothing, until it is published"
        : site.snapshot && ["The snapshot ", name(site.snapshot), `, since ${time(site.published)}`];
    return stack(
        !links.length &&
            notice("warn", "This node has no address for the site: set website.listen and website.domains."),
        facts([
            ["Address", links.length > 0 && links],
            [
                "Serves",
                site.redirects_to ? ["Redirects to ", name(site.redirects_to)] : published || "The present objects",
            ],
            ["Visitors get", site.is_public ? "What the policy makes public" : "Only objects with a public ACL"],
            ["Index document", site.index_document && name(site.index_document)],
            ["Error document", site.error_document && name(site.error_document)],
            ["Routing", site.routing_rules > 0 && count(site.routing_rules, "rule")],
        ]),
    );
}

export async function bucketWebsite(page, bucket) {
    const edit = button("Edit XML", () => editXML(page, bucket), { label: "Edit website XML" });
    const none = muted("None. A web site serves the public objects of the bucket to browsers.");
    if (!session.admin) {
        // Only a bucket's owner knows its documents.
        if (!bucket.documents) return null;
        const isEnabled = bucket.documents.includes("website");
        return card(["Web site", edit], isEnabled ? h("p", null, "Enabled. An administrator can publish it.") : none);
    }
    const site = await call("GET", at(bucket.name));
    const end = (action, effect, path) =>
        button(action, () =>
            change(page, `${action} the web site?`, h("p", null, effect), {
                action,
                isDangerous: true,
                submit: () => call("DELETE", path(bucket.name)),
            }), { label: `${action} web site` });
    return card(
        ["Web site", button("Set up", () => setUp(page, site), { label: "Set up web site" }), edit],
        site.is_enabled ? description(site) : none,
        row(
            site.is_enabled && button("Publish", () => publish(page, site), { label: "Publish web site" }),
            (site.snapshot || site.awaits_publication) &&
                end(
                    "Unpublish",
                    "The site then serves the present objects, and its drafts become public. Snapshots stay.",
                    (bucketName) => `${publication(bucketName)}?confirm=true`,
                ),
            site.is_enabled &&
                end("Disable", "This deletes its configuration, and undoes “Make all objects public”.", at),
        ),
        (site.is_enabled || site.domains.length > 0) && domains(page, site),
    );
}
