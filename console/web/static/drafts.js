// Backs up form input and drafts in the browser, so that they survive an expired session or a node failure.
// Secrets are never stored.

const TYPED = "typed:"; // Key prefix for form input, followed by the user and subject. keys.js clears it on logout.
const DRAFT = "draft:"; // Key prefix for drafts, followed by the draft ID.
const KEPT_MS = 30 * 86_400_000;
const form = document.getElementById("edit");
const shown = document.getElementById("draft");
const offer = document.getElementById("kept-here");

/** Call `work` with the named web storage. Return undefined if storage is unavailable. */
function withStorage(kind, work) {
  try {
    return work(window[kind]);
  } catch {
    return undefined;
  }
}

const recall = (key) => withStorage("localStorage", (kept) => JSON.parse(kept.getItem(key)));
const remember = (key, value) => withStorage("localStorage", (kept) => kept.setItem(key, JSON.stringify(value)));
const forget = (key) => withStorage("localStorage", (kept) => kept.removeItem(key));
const keys = (start) => withStorage("localStorage", (kept) => Object.keys(kept).filter((key) => key.startsWith(start))) ?? [];

// --- forms

const address = `${TYPED}${document.body.dataset.user} ` + form?.dataset.subject;
const fields = () => [...form.elements].filter((each) => each.name && !["hidden", "password", "submit"].includes(each.type));

// The server supplies the names of secrets, and a hint that matches within every value that contains one.
const MASK = "******";
const names = form?.dataset.secretNames;
const isSecretName = (name) => new RegExp(`^(?:${names})$`, "i").test(name);
const mayHaveSecret = (value) => /[=\s]|:\/\//.test(value) && new RegExp(form.dataset.secretHint, "i").test(value);

/**
 * Mask each value in crm syntax or XML that may have a secret. The server restores the masked values that it knows.
 * `shown` is the text that the server sent, whose values are already masked.
 */
function masked(text, shown) {
  const value = String.raw`(?:"(?:[^"\\]|\\[^])*"?|'[^']*'?|\\[^]|[^\s"'\\])+`;
  const inXml = String.raw`"[^"]*"?|'[^']*'?`;
  const part = new RegExp(String.raw`(<!--|(?<!\S)#)(.*)|([\w.-]+\s*=\s*)?(${text.trimStart().startsWith("<") ? `${inXml}|[^\\s"'<]+` : value})`, "g");
  const known = new Set(shown.match(part));
  return text
    .replace(new RegExp(`(name=["'](?:${names})["'][^>]*?value=)(${inXml})`, "gi"), (all, label) => (shown.includes(all) && all.endsWith('"') ? all : `${label}"${MASK}"`))
    .replace(new RegExp(`(value=)(${inXml})([^>]*?name=["'](?:${names})["'])`, "gi"), `$1"${MASK}"$3`)
    .replace(part, (all, sign, comment, label = "", given = "") => {
      if (known.has(all)) return all;
      if (sign && mayHaveSecret(comment)) return sign === "#" ? "#" : comment.includes("-->") ? "" : sign;
      return isSecretName(label.replace(/\s*=\s*$/, "")) || mayHaveSecret(given) ? `${label}"${MASK}"` : all;
    });
}

const labelOf = (field) => field.labels[0]?.firstChild.textContent.trim() ?? field.name;
const originals = new Map(); // The value of each field when the editor was opened, by name.

/** Return a field's value without secrets. The name of a custom attribute is in the field before it. */
function storedValue(field) {
  const shown = originals.get(field.name) ?? "";
  if (field.value === shown) return shown;
  if (field.matches("textarea")) return masked(field.value, shown);
  const name = field.name.includes("+") && form.elements[field.name.replace(/\.value$/, ".name")];
  if (name && name !== field && isSecretName(name.value)) return "";
  return mayHaveSecret(field.value) ? shown : field.value;
}

/** Save the fields that the user has changed, and the version that they were changed in. */
function saveInput() {
  const edits = fields()
    .map((each) => ({ name: each.name, label: labelOf(each), was: originals.get(each.name) ?? "", value: storedValue(each) }))
    .filter(({ was, value }) => was !== value);
  const [once, version, content] = ["once", "version", "content"].map((name) => form.elements[name]?.value);
  if (edits.length) remember(address, { at: Date.now(), user: document.body.dataset.user, once, version, content, edits });
  else forget(address);
}

/** Restore the saved input of this form and show a notice. A field that another user has changed keeps its value. */
function restoreInput(kept) {
  const skipped = [];
  for (const { name, label, was, value } of kept.edits) {
    const field = fields().find((each) => each.name === name);
    if (field?.matches("textarea")) {
      // The text was written for the saved version. The server merges it into the current one.
      form.elements.version.value = kept.version;
      form.elements.content.value = kept.content;
      originals.set(name, was);
    } else if (!field || labelOf(field) !== label || ![was, value].includes(field.value)) {
      skipped.push(`${label}: ${value || "(not set)"}`);
      continue;
    }
    field.value = value;
    field.closest("details")?.setAttribute("open", "");
    addRow({ target: field });
  }
  const note = document.createElement("p");
  note.className = "notice";
  note.setAttribute("role", "status");
  note.append("Your unsaved input was restored, except for values that may contain passwords. ");
  if (skipped.length) note.append(`Another user has changed these fields, so your values were not restored: ${skipped.join(", ")}. `);
  const button = document.createElement("button");
  button.type = "button";
  button.textContent = "Discard";
  button.addEventListener("click", () => {
    forget(address);
    location.reload();
  });
  note.append(button);
  form.prepend(note);
  saveInput();
}

/** Show line numbers beside a text area. */
function numberLines(text) {
  const numbers = text.previousElementSibling;
  const update = () => {
    numbers.textContent = text.value.split("\n").map((_, place) => place + 1).join("\n");
    numbers.scrollTop = text.scrollTop;
  };
  numbers.hidden = false;
  text.addEventListener("input", update);
  text.addEventListener("scroll", () => (numbers.scrollTop = text.scrollTop));
  update();
}

/** Validate a field while the user types, and show the expected format. */
function check({ target }) {
  if (!target.pattern) return;
  const isWrong = target.validity.patternMismatch;
  target.setAttribute("aria-invalid", String(isWrong));
  const notes = document.getElementById(target.getAttribute("aria-describedby"));
  notes.querySelector(".problem")?.remove();
  if (!isWrong) return;
  const problem = document.createElement("strong");
  problem.className = "problem";
  problem.textContent = `Expected ${target.dataset.expected}`;
  notes.prepend(problem);
}

/** Add an empty row for custom attributes when the last one is used. */
function addRow({ target }) {
  const rows = target.closest(".others")?.querySelectorAll(".field");
  const last = rows?.[rows.length - 1];
  if (!last?.contains(target) || !target.value || rows.length >= 50) return;
  const next = last.cloneNode(true);
  for (const each of next.querySelectorAll("input, label")) {
    for (const name of ["id", "name", "for"]) {
      const value = each.getAttribute(name);
      if (value) each.setAttribute(name, value.replace(/\d+(?=\.|$)/, rows.length));
    }
    if (each.value) each.value = "";
  }
  last.after(next);
}

// Delete the input that has expired, or that the server has received.
const received = document.querySelector("[data-saved]")?.dataset.saved.split(" ") ?? [];
for (const key of keys(TYPED).concat(keys(DRAFT))) {
  const kept = recall(key);
  if (!(kept?.at > Date.now() - KEPT_MS) || received.includes(kept.once)) forget(key);
}

if (form) {
  const kept = recall(address);
  // A returned form has the user's own input, which the server has not masked.
  for (const each of fields()) originals.set(each.name, "returned" in form.dataset ? storedValue(each) : each.value);
  if ("returned" in form.dataset) for (const { name, was } of kept?.edits ?? []) originals.set(name, was);
  else if (kept) restoreInput(kept);
  form.querySelectorAll("textarea").forEach(numberLines);
  form.addEventListener("input", (event) => {
    check(event);
    addRow(event);
    saveInput();
  });
  // With the form's ID in the URL, the Back button leads into the draft instead of starting a second one.
  form.addEventListener("submit", () => {
    const here = new URL(location);
    for (const name of ["once", "object", "kind", "agent", "view"]) {
      if (form.elements[name]?.type === "hidden") here.searchParams.set(name, form.elements[name].value);
    }
    history.replaceState(null, "", here);
  });
  addEventListener("pageshow", ({ persisted }) => persisted && location.replace(location.href));
  // Live updates must not overwrite the form.
  document.addEventListener("renew", ({ detail }) => {
    detail.getElementById("edit")?.replaceWith(detail.importNode(form, true));
  });
}

// --- drafts

function restoreForm(key, kept) {
  const line = document.createElement("form");
  line.method = "post";
  line.action = "/drafts";
  line.className = "tools";
  const content = document.createElement("input");
  content.type = "hidden";
  content.name = "kept";
  content.value = JSON.stringify(kept.draft);
  const button = document.createElement("button");
  button.textContent = `Restore the draft of ${kept.draft.names.slice(0, 5).join(", ")}`;
  const away = document.createElement("button");
  away.type = "button";
  away.textContent = "Discard";
  away.addEventListener("click", () => {
    forget(key);
    line.remove();
  });
  line.addEventListener("submit", () => forget(key));
  line.append(content, button, away);
  return line;
}

if (shown) {
  const { draft, user, state } = shown.dataset;
  const content = JSON.parse(shown.dataset.kept);
  if (state === "open" && content.names.length) remember(DRAFT + draft, { at: Date.now(), user, draft: content });
  else forget(DRAFT + draft);
  document.querySelector("button.drop").form.addEventListener("submit", () => forget(DRAFT + draft));
}
if (offer) {
  const known = new Set([...document.querySelectorAll("[data-draft]")].map((each) => each.dataset.draft));
  for (const key of keys(DRAFT)) {
    const name = key.slice(DRAFT.length);
    const kept = recall(key);
    if (known.has(name) || kept.user !== offer.dataset.user || (offer.dataset.only ?? name) !== name) continue;
    offer.append(restoreForm(key, kept));
    offer.hidden = false;
  }
}
