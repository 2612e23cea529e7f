// The ring as a picture. From the outside in: zones, the nodes with their shares, the state of each partition,
// and during a layout change the partitions that move from node to node.

import { h, svg } from "./dom.js";
import { count, percent } from "./format.js";

/** Above this number of nodes their labels would overlap. */
const LABELS_MAX = 16;
const STATES = { complete: "all replicas up", moving: "migrating", reduced: "a replica is down", failed: "no quorum" };

/** The point at a radius and a share of a full turn, clockwise from the top. */
function point(radius, turn) {
    return [Math.sin(turn * 2 * Math.PI) * radius, -Math.cos(turn * 2 * Math.PI) * radius].map((value) =>
        +value.toFixed(2)
    );
}

/** An arc in two halves, since one arc of SVG cannot be a full circle. */
function arc(radius, width, from, to, style, title) {
    const half = (turn) => `A${radius},${radius} 0 0 1 ${point(radius, turn)}`;
    const d = `M${point(radius, from)}${half((from + to) / 2)}${half(to)}`;
    return svg("path", { d, class: style, "stroke-width": width }, title && svg("title", null, title));
}

function stateOf(layout, partition) {
    const sets = [layout.partitions[partition], layout.old_partitions?.[partition]].filter(Boolean);
    const up = (set) => set.filter((index) => layout.nodes[index].up).length;
    if (sets.some((set) => up(set) <= set.length / 2)) return "failed";
    if (sets[1] && sets[0].some((index) => !sets[1].includes(index))) return "moving";
    return sets.some((set) => up(set) < set.length) ? "reduced" : "complete";
}

/** The members by zone, each with its stretch of the ring. A node that leaves keeps a short one. */
function place(layout) {
    const members = layout.nodes.map((node, index) => ({ ...node, index }))
        .filter((node) => !["left", "waiting"].includes(node.state))
        .sort((a, b) => `${a.zone} ${a.name}`.localeCompare(`${b.zone} ${b.name}`, "en", { numeric: true }));
    const replicas = members.reduce((sum, node) => sum + node.partitions, 0);
    const weight = (node) => Math.max(node.partitions, replicas / members.length / 3);
    const total = members.reduce((sum, node) => sum + weight(node), 0);
    let from = 0;
    return members.map((node) => {
        const to = from + weight(node) / total;
        const placed = { ...node, from, to, middle: (from + to) / 2, share: node.partitions / replicas };
        from = to;
        return placed;
    });
}

function label(node) {
    const [x, y] = point(146, node.middle);
    const short = (text) => text.length > 13 ? `${text.slice(0, 5)}…${text.slice(-7)}` : text;
    const anchor = Math.abs(x) < 40 ? "middle" : x > 0 ? "start" : "end";
    const state = node.state === "member" ? !node.up && "down" : node.state;
    const lines = [
        `${short(node.name)}`,
        [percent(node.share), state].filter(Boolean).join(", "),
        `zone ${short(node.zone)}`,
    ];
    return lines.map((line, index) =>
        svg("text", {
            x,
            y: y * 1.1 + (index - 1) * 17,
            "text-anchor": anchor,
            class: index > 0 && "minor",
        }, line)
    );
}

/** One curve for each pair of nodes between which partitions move; the more of them, the wider. */
function flows(layout, members) {
    const moved = new Map();
    layout.old_partitions?.forEach((old, partition) => {
        const now = layout.partitions[partition];
        const sources = old.filter((index) => !now.includes(index));
        now.filter((index) => !old.includes(index)).forEach((target, order) => {
            const pair = `${sources[order] ?? old[0]} ${target}`;
            moved.set(pair, (moved.get(pair) ?? 0) + 1);
        });
    });
    return [...moved].map(([pair, partitions]) => {
        const [source, target] = pair.split(" ").map((index) => members.find((node) => node.index === +index));
        return svg("path", {
            d: `M${point(84, source.middle)}Q0,0 ${point(84, target.middle)}`,
            class: "flow moving",
            "stroke-width": 2 + partitions / 14,
        }, svg("title", null, `${count(partitions, "partition")} from ${source.name} to ${target.name}`));
    });
}

/** The picture and its legend, from the report of `GET /v1/layout`. */
export function ring(layout) {
    const members = place(layout);
    const gap = members.length > 1 ? Math.min(0.004, 0.1 / members.length) : 0;
    const states = layout.partitions.map((_, partition) => stateOf(layout, partition));
    const up = members.filter((node) => node.up).length;
    const zones = [...new Set(members.map((node) => node.zone))].map((zone) => {
        const nodes = members.filter((node) => node.zone === zone);
        return arc(134, 2, nodes[0].from + gap, nodes.at(-1).to - gap, "zone", `zone ${zone}`);
    });
    const summary = members.map((node) =>
        `${node.name} in zone ${node.zone}: ${percent(node.share)}, ${node.up ? "up" : "down"}`
    );
    const picture = svg(
        "svg",
        { class: "ring", viewBox: "-245 -195 490 390", role: "img", "aria-label": `The ring. ${summary.join("; ")}` },
        zones,
        members.map((node, order) =>
            arc(116, 24, node.from + gap, node.to - gap, node.up ? `c${order % 8}` : "down", summary[order])
        ),
        states.map((state, index) => arc(93, 10, index / states.length, (index + 0.6) / states.length, state)),
        flows(layout, members),
        members.length <= LABELS_MAX && members.map(label),
        svg("text", { class: "major", y: -8, "text-anchor": "middle" }, `${up} of ${members.length}`),
        svg("text", { class: "minor", y: 20, "text-anchor": "middle" }, "nodes up"),
    );
    const legend = Object.entries(STATES).filter(([state]) => states.includes(state)).map(([state, text]) =>
        h(`span.${state}`, null, `${count(states.filter((other) => other === state).length, "partition")}: ${text}`)
    );
    return h("figure", null, picture, h("figcaption.legend", null, legend));
}
