// Line plots of the last minutes.

import { card, h, svg } from "./dom.js";

/** The time between two samples, and the shortest time that a plot shows, in seconds. */
const INTERVAL = 5;
const SPAN_MIN = 60;

/**
 * A plot of samples of `GET /v1/traffic`. `series` are triples of the field of a sample, its name and the class of its
 * colour; `format` writes a value. A line has a gap where a sample or its value is missing.
 */
export function plot(title, samples, series, format) {
    const end = samples.at(-1)?.time ?? 0;
    const span = Math.max(SPAN_MIN, Math.ceil((end - (samples[0]?.time ?? 0)) / 60) * 60);
    const top = Math.max(0, ...series.flatMap(([key]) => samples.map((sample) => sample[key] ?? 0)));
    const line = ([key, , style]) => {
        const known = samples.filter((sample) => sample[key] != null);
        const steps = known.map((sample, index) => {
            const at = `${(100 - (end - sample.time) / span * 100).toFixed(2)},${
                (100 - sample[key] / (top || 1) * 100).toFixed(1)
            }`;
            return sample.time - known[index - 1]?.time === INTERVAL ? `L${at}` : `M${at}h0`;
        });
        return svg("path", { d: steps.join(""), class: style });
    };
    const latest = (key) => samples.at(-1)?.[key] == null ? "–" : format(samples.at(-1)[key]);
    return card(
        title,
        h(
            "div",
            null,
            h("small", null, top ? format(top) : "nothing in this time"),
            svg("svg", {
                class: "plot",
                viewBox: "0 0 100 100",
                preserveAspectRatio: "none",
                role: "img",
                "aria-label": `${title}: at most ${format(top)}`,
            }, series.toReversed().map(line)),
            h("div.row.spread", null, h("small", null, `${span / 60} min ago`), h("small", null, "now")),
        ),
        h("div.legend", null, series.map(([key, name, style]) => h(`span.${style}`, null, `${name} ${latest(key)}`))),
    );
}
