// Entry point: the session, the header, and the choice of a page by the address.

import { access } from "./access.js";
import { call, session, TOKEN } from "./api.js";
import { browse } from "./browse.js";
import { buckets } from "./buckets.js";
import { button, failure, h, heading, href, name, notice, show, stack } from "./dom.js";
import { bucketDeliveries, events } from "./events.js";
import { imports } from "./imports.js";
import { jobs } from "./jobs.js";
import { keys } from "./keys.js";
import { nodes } from "./nodes.js";
import { object } from "./object.js";
import { overview } from "./overview.js";
import { remotes } from "./remotes.js";
import { bucketReplication, replication } from "./replication.js";
import { settings } from "./settings.js";
import { finishSignIn, signIn } from "./signin.js";
import { snapshot } from "./snapshots.js";
import { cancelUploads } from "./uploads.js";

/** What features add to the settings of a bucket. */
const BUCKET_CARDS = [
    ["Delivery of events", bucketDeliveries],
    ["Replication", bucketReplication],
    // This card is fetched when it is shown, which keeps the first load small.
    ["Web site", async (page, bucket) => (await import("./websites.js")).bucketWebsite(page, bucket)],
];

/** The pages. Those with `within` have no link in the header, and mark that of another page. */
const PAGES = {
    overview: { title: "Overview", render: overview, needsAdmin: true },
    buckets: { title: "Buckets", render: buckets },
    browse: { title: "Browse", render: browse, within: "buckets" },
    object: { title: "Object", render: object, within: "buckets" },
    settings: { title: "Bucket settings", render: (page) => settings(page, BUCKET_CARDS), within: "buckets" },
    snapshot: { title: "Snapshot", render: snapshot, within: "buckets" },
    keys: { title: "Keys", render: keys, needsAdmin: true },
    access: { title: "Access", render: access, needsAdmin: true },
    nodes: { title: "Nodes", render: nodes, needsAdmin: true },
    remotes: { title: "Remotes", render: remotes, needsAdmin: true },
    imports: { title: "Import", render: imports, needsAdmin: true },
    events: { title: "Events", render: events, needsAdmin: true },
    replication: { title: "Replication", render: replication, needsAdmin: true },
    jobs: { title: "Jobs", render: jobs },
};

/** Longer than a report takes while nodes are down, in milliseconds. */
const POLL_OVERDUE = 10000;

const header = document.getElementById("header");
const main = document.getElementById("main");
let visit = new AbortController();

/** What the function of a page gets: its element, the parameters of its address, and a signal of leaving it. */
class Page {
    constructor(query) {
        this.element = stack();
        this.parameters = Object.fromEntries(new URLSearchParams(query));
        this.signal = visit.signal;
    }

    show(...children) {
        show(this.element, children);
    }

    reload() {
        if (!this.signal.aborted) return route();
    }

    /** Runs `step` now and then repeatedly, while the page is visible. While it fails, `place` says that it is outdated. */
    async poll(milliseconds, step, place = this.element) {
        const warning = stack();
        place.prepend(warning);
        const run = async (isFirst) => {
            if (this.signal.aborted) return;
            const overdue = setTimeout(
                () => show(warning, notice("bad", "The node is not answering. What this page shows may be outdated.")),
                POLL_OVERDUE,
            );
            try {
                if (isFirst || !document.hidden) await step();
                show(warning);
            } catch (error) {
                show(warning, notice("bad", error.message, !isFirst && " What this page shows is outdated."));
            }
            clearTimeout(overdue);
            setTimeout(run, milliseconds);
        };
        await run(true);
    }
}

function leavePage() {
    visit.abort();
    visit = new AbortController();
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

function showHeader(current) {
    const links = Object.entries(PAGES).filter(([, page]) => !page.within && (session.admin || !page.needsAdmin));
    show(
        header,
        h(
            "span.brand",
            { title: `Triolet ${session.version}` },
            h("img", { src: "/web/icon.svg", alt: "", width: 22, height: 22 }),
            "Triolet",
        ),
        h(
            "nav.pages",
            { "aria-label": "Pages" },
            links.map(([key, page]) =>
                h("a", { href: href(key), "aria-current": key === current && "page" }, page.title)
            ),
        ),
        h("div.row.user", null, h("span.muted", null, name(session.user)), button("Sign out", signOut)),
    );
}

async function route() {
    if (!session.user) return;
    leavePage();
    const [, given, query] = location.hash.match(/^#\/(\w+)\??(.*)$/) ?? [];
    const key = Object.hasOwn(PAGES, given) ? given : session.admin ? "overview" : "buckets";
    const { title, render, within, needsAdmin } = PAGES[key];
    const page = new Page(query);
    document.title = `${title} · Triolet`;
    showHeader(within ?? key);
    show(main, page.element);
    main.focus({ preventScroll: true });
    if (needsAdmin && !session.admin) {
        return page.show(
            heading(title),
            notice("plain", "This page needs the admin token. Sign out, and enter it with your key."),
        );
    }
    try {
        await render(page);
    } catch (error) {
        page.element.append(failure(error));
    }
}

function showSignIn(message) {
    leavePage();
    cancelUploads();
    for (const key of Object.keys(session)) delete session[key];
    document.title = "Sign in · Triolet";
    show(header);
    show(
        main,
        signIn(message, ({ token, ...report }) => {
            localStorage.setItem(TOKEN, token);
            Object.assign(session, report);
            route();
        }),
    );
    main.querySelector("input").focus();
}

async function signOut() {
    const message = await call("DELETE", "/api/session", undefined, AbortSignal.timeout(15000)).catch((error) =>
        error.status
            ? error.message
            : "This browser has forgotten the session, but the node did not answer. A copy of the session stays valid until it expires or its key is deleted."
    );
    localStorage.removeItem(TOKEN);
    history.replaceState(null, "", "/");
    showSignIn(message);
}

async function start() {
    // Only the link of a local trial cluster has a session. Elsewhere such a link could sign a user in as another one.
    const linked = location.hash.match(/^#session=([0-9a-f.]+)$/);
    if (linked) history.replaceState(null, "", "/");
    if (linked && ["127.0.0.1", "localhost", "[::1]"].includes(location.hostname)) {
        localStorage.setItem(TOKEN, linked[1]);
    }
    try {
        const token = await finishSignIn();
        if (token) localStorage.setItem(TOKEN, token);
    } catch (error) {
        return showSignIn(error.message);
    }
    if (!localStorage.getItem(TOKEN)) return showSignIn();
    try {
        Object.assign(session, await call("GET", "/api/session"));
    } catch (error) {
        if (error.status === 401) localStorage.removeItem(TOKEN);
        return showSignIn(error.message);
    }
    route();
}

addEventListener("hashchange", () => {
    scrollTo(0, 0);
    location.hash.startsWith("#session=") ? start() : route();
});
addEventListener("session-ended", () => {
    localStorage.removeItem(TOKEN);
    showSignIn("Your session has ended. Sign in again.");
});
// Another tab has signed in or out.
addEventListener("storage", (event) => event.key === TOKEN && start());
start();
