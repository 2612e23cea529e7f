// Elements, forms and dialogs. A string always becomes text, never markup.

function fill(element, properties, children) {
    for (const [name, value] of Object.entries(properties ?? {})) {
        if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
        else if (value !== false && value != null) element.setAttribute(name, value === true ? "" : value);
    }
    element.append(...present(children));
    return element;
}

const present = (children) => children.flat(Infinity).filter((child) => child !== false && child != null);

/** Creates an element. `tag` may name classes, as in "p.muted"; children that are false or null are left out. */
export function h(tag, properties, ...children) {
    const [name, ...classes] = tag.split(".");
    const element = document.createElement(name);
    if (classes.length) element.className = classes.join(" ");
    return fill(element, properties, children);
}

export function svg(name, properties, ...children) {
    return fill(document.createElementNS("http://www.w3.org/2000/svg", name), properties, children);
}

/** Replaces the children of an element. */
export function show(parent, ...children) {
    parent.replaceChildren(...present(children));
}

/** Like `show` for content that is polled: unchanged content stays, and so does the keyboard focus. */
export function update(parent, ...children) {
    const next = parent.cloneNode();
    next.append(...present(children));
    if (next.isEqualNode(parent)) return;
    const identity = (element) => element.getAttribute("aria-label") ?? element.textContent;
    const focused = parent.contains(document.activeElement) ? identity(document.activeElement) : null;
    parent.replaceChildren(...next.childNodes);
    [...parent.querySelectorAll("a, button")].find((element) => identity(element) === focused)?.focus();
}

/** The address of a page, such as `#/browse?bucket=photos`. */
export function href(page, parameters = {}) {
    const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)).toString();
    return `#/${page}${query && "?" + query}`;
}

/** A name from outside. Control characters and marks that reverse the text are shown as escapes. */
export function name(text) {
    const escape = (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`;
    return h("bdi", null, text.replace(/[\p{Cc}\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu, escape));
}

export const badge = (text, tone = "plain") => h(`span.badge.${tone}`, null, text);
export const notice = (tone, ...text) => h(`p.notice.${tone}`, { role: tone === "bad" ? "alert" : "status" }, text);
export const failure = (error) => notice("bad", error.message);
export const muted = (...text) => h("p.muted", null, text);
export const row = (...children) => h("div.row", null, children);
export const stack = (...children) => h("div.stack", null, children);
export const heading = (title, ...actions) => h("div.row.spread", null, h("h1", null, title), row(actions));
export const progress = (label, value, max) => h("progress", { "aria-label": label, value, max: max || 1 });

/** A section; `title` is its text, or a list of the text and buttons. */
export function card(title, ...children) {
    const [text, ...actions] = [title].flat();
    return h(
        "section.card.stack",
        null,
        text && h("div.row.spread", null, h("h2", null, text), row(actions)),
        children,
    );
}

/** A button whose action may be asynchronous; an error of the action is shown in a dialog. */
export function button(text, action, { style = "plain", label, disabled } = {}) {
    let isRunning = false;
    async function onclick() {
        if (isRunning) return;
        isRunning = true;
        try {
            await action();
        } catch (error) {
            dialog("That did not work", failure(error));
        }
        isRunning = false;
    }
    return h(`button.${style}`, { type: "button", "aria-label": label, disabled, onclick }, text);
}

/** A table. A column is its title, followed by classes after "|", as in "Size|number". */
export function table(columns, rows) {
    const parts = columns.map((column) => column.split("|"));
    const head = parts.map(([title, style]) => h("th", { class: style }, title || h("span.unseen", null, "Actions")));
    const line = (cells) => h("tr", null, cells.map((cell, index) => h("td", { class: parts[index][1] }, cell)));
    return h(
        "div.scroll",
        null,
        h("table", null, h("thead", null, h("tr", null, head)), h("tbody", null, rows.map(line))),
    );
}

/** A list of pairs of term and value; pairs without a value are left out. */
export function facts(pairs) {
    const given = pairs.filter(([, value]) => value);
    return h("dl", null, given.map(([term, value]) => [h("dt", null, term), h("dd", null, value)]));
}

let fieldCount = 0;

/**
 * A labelled input; `options` are pairs of value and text, and make it a choice. `rows` make it a text area.
 * `suggestions` are offered in a list, and any other text is allowed, too.
 */
export function field(label, { hint, options, suggestions, ...properties }) {
    const id = `field-${++fieldCount}`;
    const common = { id, "aria-describedby": hint && `${id}-hint`, list: suggestions && `${id}-list`, ...properties };
    const control = options
        ? h(
            "select",
            common,
            options.map(([value, text]) => h("option", { value, selected: value === properties.value }, text)),
        )
        : properties.rows
        ? h("textarea", { spellcheck: "false", ...common, value: null }, properties.value)
        : h("input", { autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...common });
    return h(
        "div.field",
        null,
        h("label", { for: id }, label),
        control,
        suggestions && h("datalist", { id: `${id}-list` }, suggestions.map((value) => h("option", { value }))),
        hint && h("small", { id: `${id}-hint` }, hint),
    );
}

export const checkbox = (label, properties) =>
    h("label.row", null, h("input", { type: "checkbox", ...properties }), label);

/** The options of a `field` whose values are their own texts. */
export const named = (names) => names.map((text) => [text, text]);

/** A box for each of `names`; `chosen` returns the names that are ticked. */
export function choices(label, names, ticked = []) {
    const box = (text) => checkbox(name(text), { name: `${label}/${text}`, checked: ticked.includes(text) });
    return h("div.field", { role: "group", "aria-label": label }, h("strong", null, label), row(names.map(box)));
}

export const chosen = (label, values) =>
    Object.keys(values).filter((key) => key.startsWith(`${label}/`)).map((key) => key.slice(label.length + 1));

/** A form that passes its values to `submit`, and shows an error of it above `buttons`. */
export function form(children, buttons, submit) {
    const outcome = stack();
    let isRunning = false;
    async function onsubmit(event) {
        event.preventDefault();
        if (isRunning) return;
        isRunning = true;
        show(outcome);
        try {
            await submit(Object.fromEntries(new FormData(event.target)), outcome);
        } catch (error) {
            show(outcome, failure(error));
        }
        isRunning = false;
    }
    return h("form.stack", { onsubmit }, children, outcome, h("footer.row", null, buttons));
}

/**
 * Opens a modal dialog. With `action` it has a button of that name, which runs `submit` and then closes it.
 * That button works once the promise `ready` has succeeded. A request cannot be taken back, so the dialog stays open while `submit` runs.
 * Resolves, once the dialog has closed, to whether `submit` has succeeded.
 */
export function dialog(title, children, { action, submit = () => {}, ready, isDangerous, dismissal } = {}) {
    const id = `dialog-${++fieldCount}`;
    const element = h("dialog", { "aria-labelledby": id });
    const buttons = [
        button(dismissal ?? (action ? "Cancel" : "Close"), () => element.close()),
        action && h(`button.primary${isDangerous ? ".danger" : ""}`, { disabled: Boolean(ready) }, action),
    ];
    ready?.then(() => buttons[1].disabled = false, () => {});
    element.append(form([h("h2", { id }, title), children], buttons, async (values) => {
        const setBusy = (isBusy) => {
            buttons[0].disabled = isBusy;
            buttons[1].textContent = isBusy ? "Working…" : action;
            element.setAttribute("closedby", isBusy ? "none" : "closerequest");
        };
        if (!action) return;
        setBusy(true);
        try {
            await submit(values);
        } finally {
            setBusy(false);
        }
        element.close("done");
    }));
    document.body.append(element);
    element.showModal();
    return new Promise((resolve) =>
        element.addEventListener("close", () => {
            element.remove();
            resolve(element.returnValue === "done");
        })
    );
}

/** Text for the user to copy. Browsers offer the clipboard only with TLS or on localhost. */
export function copyable(label, text, style = "plain") {
    const block = h(`pre.${style}`, { tabindex: 0, role: "group", "aria-label": label }, text);
    const copy = button("Copy", async () => {
        getSelection().selectAllChildren(block);
        if (navigator.clipboard) await navigator.clipboard.writeText(text);
        else document.execCommand("copy");
        copy.textContent = "Copied";
    }, { label: `Copy: ${label}` });
    return h("div.field", null, h("div.row.spread", null, h("strong", null, label), copy), block);
}

/** The title of a page within a bucket: links to the folders of `key`, and its last segment. */
export function path(bucket, key) {
    const segments = key.match(/[^/]*\/|[^/]+$/g) ?? [];
    const steps = [
        [bucket, ""],
        ...segments.map((segment, index) => [
            segment.replace(/(.)\/$/s, "$1"),
            segments.slice(0, index + 1).join(""),
        ]),
    ];
    return h(
        "span.path",
        null,
        steps.map(([text, prefix], index) =>
            index === segments.length ? name(text) : [
                h("a", { href: href("browse", { bucket, prefix }) }, name(text)),
                h("span", { "aria-hidden": "true" }, "/"),
            ]
        ),
    );
}
