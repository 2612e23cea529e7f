// Numbers, sizes and times as text.

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function bytes(count) {
    const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, count)) / 10));
    const value = count / 1024 ** power;
    return `${value.toFixed(power === 0 || value >= 100 ? 0 : 1)}\u00a0${UNITS[power]}`;
}

/** Parses a size such as "500 GiB" or "2TB"; an empty text gives undefined. */
export function parseBytes(text) {
    if (!text.trim()) return undefined;
    const match = text.trim().match(/^(\d+(?:\.\d+)?)\s*(?:([KMGTP])(i?)B|B)?$/i);
    if (!match) throw new Error(`“${text}” is not a size. Write for example 500 GiB.`);
    const power = match[2] ? "KMGTP".indexOf(match[2].toUpperCase()) + 1 : 0;
    return Math.round(match[1] * (match[3] ? 1024 : 1000) ** power);
}

export const number = (value) => Number(value).toLocaleString("en", { maximumFractionDigits: 1 });
export const count = (value, noun) => `${number(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
export const percent = (share) => `${Math.round(share * 100)}\u00a0%`;
/** A message of the node without the flags of the command line, which the node names only in parentheses. */
export const withoutFlags = (text) => text.replace(/ ?\((?:[^()]* )?--[a-z][^()]*\)/g, "");

export function sentence(message) {
    const text = withoutFlags(message);
    return text[0].toUpperCase() + text.slice(1) + (/[.?]$/.test(text) ? "" : ".");
}

export function duration(seconds) {
    if (seconds < 1) return `${number(seconds * 1000)}\u00a0ms`;
    if (seconds < 120) return `${number(seconds)}\u00a0s`;
    if (seconds < 7200) return count(Math.round(seconds / 60), "minute");
    return seconds < 172800 ? count(Math.round(seconds / 3600), "hour") : count(Math.round(seconds / 86400), "day");
}

/** The local time of a date as text, or of seconds since 1970. */
export function time(value) {
    const date = new Date(typeof value === "number" ? value * 1000 : value);
    return date.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
}
