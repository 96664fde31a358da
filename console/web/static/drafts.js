// Backs up form input and drafts in the browser, so that they survive an expired session or a node failure.
// Secrets are never stored.

const TYPED = "typed:"; // Key prefix for form input, followed by the user and URL. keys.js clears it on logout.
const DRAFT = "draft:"; // Key prefix for drafts, followed by the draft ID.
const SENT = "sent"; // The last submitted form. Its backup is deleted when the resulting draft is shown.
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

const address = `${TYPED}${document.body.dataset.user} ` + location.pathname + location.search;
const fields = () => [...form.elements].filter((each) => each.name && !["hidden", "password", "submit"].includes(each.type));

/** Mask the secrets in crm syntax or XML. The server restores the masked values that it knows. */
function masked(text) {
  const names = String.raw`[\w.-]*(?:passw|passphrase|secret|api_?key)[\w.-]*|community`;
  const value = String.raw`"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"'\\]+`;
  return text
    .replace(new RegExp(`(^|\\s)(${names})=(${value})`, "gi"), '$1$2="******"')
    .replace(new RegExp(`(name="(?:${names})"[^>]*?value=)(${value})`, "gi"), '$1"******"')
    .replace(new RegExp(`(value=)(${value})([^>]*?name="(?:${names})")`, "gi"), '$1"******"$3');
}

function saveInput() {
  const typed = fields().map((each) => [each.name, masked(each.value)]);
  remember(address, { at: Date.now(), user: document.body.dataset.user, typed });
}

/** Restore the saved input of this form and show a notice. */
function restoreInput() {
  const kept = recall(address);
  if (!kept) return;
  let isOther = false;
  for (const [name, value] of kept.typed) {
    const field = fields().find((each) => each.name === name);
    if (!field || field.value === value) continue;
    field.value = value;
    field.closest("details")?.setAttribute("open", "");
    isOther = true;
  }
  if (!isOther) return;
  const note = document.createElement("p");
  note.className = "notice";
  note.setAttribute("role", "status");
  note.append("Your unsaved input was restored, except for passwords. ");
  const button = document.createElement("button");
  button.type = "button";
  button.textContent = "Discard";
  button.addEventListener("click", () => {
    forget(address);
    location.reload();
  });
  note.append(button);
  form.prepend(note);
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

if (form) {
  if (!form.querySelector("[role=alert]") && !document.querySelector("main > [role=alert]")) restoreInput();
  form.addEventListener("input", (event) => {
    check(event);
    addRow(event);
    saveInput();
  });
  form.addEventListener("submit", () => withStorage("sessionStorage", (kept) => kept.setItem(SENT, address)));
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

for (const key of keys(TYPED).concat(keys(DRAFT))) {
  if (!(recall(key)?.at > Date.now() - KEPT_MS)) forget(key);
}
if (shown) {
  const sent = withStorage("sessionStorage", (kept) => kept.getItem(SENT));
  if (sent) {
    forget(sent);
    withStorage("sessionStorage", (kept) => kept.removeItem(SENT));
  }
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
