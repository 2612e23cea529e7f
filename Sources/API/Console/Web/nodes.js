// The page Nodes: members and waiting nodes, and changes of the layout with their plan.

import { call } from "./api.js";
import {
    badge,
    button,
    card,
    dialog,
    facts,
    field,
    h,
    heading,
    muted,
    notice,
    row,
    stack,
    table,
    update,
} from "./dom.js";
import { bytes, count, number, percent } from "./format.js";
import { isFull, tasks } from "./overview.js";

/** Shows the plan of a layout change, and makes the change once it is confirmed. */
async function change(title, action, request, loss) {
    const plan = await call("POST", "/v1/layout/plan", request);
    const sending = stack();
    await dialog(title, [
        facts([
            ["Moves", `${count(plan.replicas, "replica")} of partitions, about ${bytes(plan.bytes)}`],
            ["Nodes that may fail", `${plan.before.nodes} before, ${plan.after.nodes} after, with all nodes up`],
        ]),
        table(
            ["Node|name", "Zone", "Partitions now|number", "After|number"],
            plan.nodes.map((node) => [node.name, node.zone, number(node.before), number(node.after)]),
        ),
        plan.after.nodes < plan.before.nodes &&
        notice("warn", "Afterwards the data has fewer replicas, and the cluster tolerates fewer failures."),
        loss && notice("warn", loss),
        muted("Clients are served throughout. A change cannot be cancelled once it has begun."),
        sending,
    ], {
        action,
        isDangerous: Boolean(loss),
        submit() {
            update(sending, notice("plain", "Starting the change…"));
            return call("POST", "/v1/layout/change", request).finally(() => update(sending));
        },
    });
}

/** What the departure of a node costs. */
async function lossOf(node) {
    if (node.up) return `${node.name} leaves the cluster once the others have its data. Stop it only then.`;
    const { content } = await call("GET", "/v1/status");
    const loss = content?.lost_chunks === 0
        ? "The other nodes have all content."
        : content?.lost_chunks
        ? `It may have the only copy of ${bytes(content.lost_bytes)}, for which the change then waits.`
        : "Whether it has the only copy of some content is unknown, checking.";
    return `${node.name} leaves the cluster, and its disk is no longer used. ${loss}`;
}

const add = (node, title) => change(`Add ${title}?`, "Add", { add: node });
const remove = async (node) => change(`Remove ${node.name}?`, "Remove", { remove: node.id }, await lossOf(node));

async function replace(node, waiting) {
    if (!waiting.length) {
        return dialog(
            `Replace ${node.name}`,
            h(
                "p",
                null,
                "No node is waiting. Start a node with an empty data directory and the cluster’s settings; it appears on this page. Then replace ",
                node.name,
                " by it.",
            ),
        );
    }
    let successor;
    const options = waiting.map((other) => [other.id, `${other.name} at ${other.address}`]);
    const choice = field("New node", {
        name: "node",
        options,
        value: waiting.find((other) => other.name === node.name)?.id,
    });
    if (
        !await dialog(`Replace ${node.name}`, choice, {
            action: "Show plan",
            submit: (values) => successor = values.node,
        })
    ) return;
    await change(`Replace ${node.name}?`, "Replace", { replace: { old: node.id, new: successor } }, await lossOf(node));
}

async function addByAddress() {
    let address;
    const fields = [
        muted(
            "Start the new node with an empty data directory, the cluster secret, and a member in peer.seeds. It then appears on this page. If it does not, enter its address.",
        ),
        field("Peer address", { name: "address", required: true, placeholder: "10.0.0.4:7332" }),
    ];
    if (await dialog("Add a node", fields, { action: "Show plan", submit: (values) => address = values.address })) {
        await add(address, address);
    }
}

const diskStyles = { active: "good", draining: "warn", failed: "bad" };

/** The state of a disk, and what is unusual about one that is in service. */
function diskBadges(disk) {
    return [
        badge(disk.state, diskStyles[disk.state]),
        disk.speed !== "normal" && [" ", badge(disk.speed, "warn")],
        disk.unscanned_bytes != null && [" ", badge(`scanning, ${bytes(disk.unscanned_bytes)} left`, "warn")],
    ];
}

/** The data disks of all nodes; nothing if no node has one. */
function disks(status) {
    const all = status.nodes.flatMap((node) => node.status?.disks ?? []);
    const cells = (disk) => [
        disk.node,
        [disk.path, disk.reason && [h("br"), h("small", null, disk.reason)]],
        diskBadges(disk),
        !disk.reason && bytes(disk.chunk_bytes),
        !disk.reason && bytes(disk.free_bytes),
    ];
    return all.length > 0 &&
        card("Disks", table(["Node", "Directory|name", "State", "Stored|number wide", "Free|number"], all.map(cells)));
}

/** The erasure codes with the state of their stripes; nothing if none is enabled. */
function codes(report, status) {
    const sum = (field) =>
        number(status.nodes.reduce((total, node) => total + (node.status?.stripes?.[field] ?? 0), 0));
    return report.codes.length > 0 && card(
        "Erasure coding",
        facts([
            ...report.codes.map((
                code,
            ) => [
                `Code ${code.name}`,
                `survives the loss of any ${count(code.nodes, "node")}${code.survives_zone ? " or of any zone" : ""}`,
            ]),
            ["Buckets without a setting", report.default_code],
            [
                "Stripes",
                !Number.isInteger(status.content?.missing_replicas)
                    ? "unknown, checking"
                    : `${sum("two_spares")} with 2 spares, ${sum("one_spare")} with 1, ${sum("no_spare")} with none, ${
                        sum("lost")
                    } lost`,
            ],
        ]),
    );
}

export async function nodes(page) {
    const content = stack();
    // The buttons of unchanged lines stay, so they read the waiting nodes when they are pressed.
    let waiting = [];
    page.show(heading("Nodes", button("Add node", addByAddress, { style: "primary" })), content);
    await page.poll(2000, async () => {
        const [status, layout, coding] = await Promise.all([
            call("GET", "/v1/status"),
            call("GET", "/v1/layout"),
            call("GET", "/v1/codes").catch(() => ({ codes: [] })),
        ]);
        const disabled = layout.state !== "stable";
        const replicas = status.nodes.reduce((sum, node) => sum + node.layout.partitions, 0) || 1;
        waiting = layout.nodes.filter((node) =>
            node.state === "waiting" || node.state === "left" && node.up && node.name
        );
        const identity = (
            node,
        ) => [h("strong", null, node.name), h("br"), h("small", { title: node.id }, node.address)];
        const member = ({ layout: node, status }) => [
            identity(node),
            row(
                !node.up
                    ? badge("down", "bad")
                    : status?.not_ready
                    ? badge("not ready", "warn")
                    : isFull(status)
                    ? badge("full", "warn")
                    : badge("up", "good"),
                node.state !== "member" && badge(node.state),
            ),
            node.zone,
            percent(node.partitions / replicas),
            status && bytes(status.chunk_bytes),
            status && bytes(status.free_bytes),
            status?.version,
            row(
                button("Replace", () => replace(node, waiting), { disabled, label: `Replace ${node.name}` }),
                button("Remove", () => remove(node), { disabled, style: "danger", label: `Remove ${node.name}` }),
            ),
        ];
        const candidate = (node) => [
            identity(node),
            node.zone,
            bytes(node.capacity_bytes),
            button("Add", () => add(node.id, node.name), { disabled, label: `Add ${node.name}` }),
        ];
        update(
            content,
            tasks(status),
            card(
                "Members",
                table([
                    "Node|name",
                    "State",
                    "Zone|wide",
                    "Share|number",
                    "Stored|number wide",
                    "Free|number wide",
                    "Version|wide",
                    "|fit",
                ], status.nodes.map(member)),
            ),
            disks(status),
            codes(coding, status),
            waiting.length > 0 &&
                card(
                    "Waiting",
                    muted("These nodes run and are no members. Add one, or replace a lost member by it."),
                    table(["Node|name", "Zone", "Capacity|number", "|fit"], waiting.map(candidate)),
                ),
        );
    });
}
