// Merges a new version of the page into the DOM, preserving typed input, expanded sections and the pointer's target.

const later = new Map(); // Deferred row changes, by table body.
const button = document.getElementById("later");
const hand = matchMedia("(hover: hover)");

/** Return the key that matches a node to its new version. Controls with different targets never match. */
function kind(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeType;
  const { href, name, value } = node.matches("a, button") ? node : {};
  return [node.nodeName, node.id, node.dataset.key ?? node.classList[0], href, name, value].join("\n");
}

const isHeld = (rows) => rows.contains(document.activeElement) || (hand.matches && rows.matches(":hover"));

/** Update `now` to match `next`, whose children may be moved. */
export function renew(now, next) {
  if (now.isEqualNode(next)) return;
  if (now.nodeType !== Node.ELEMENT_NODE) {
    now.nodeValue = next.nodeValue;
    return;
  }
  if (now.matches("input:not([type=hidden]), select, textarea, dialog")) return;
  const kept = now.matches("details") ? "open" : "";
  for (const { name } of [...now.attributes]) {
    if (name !== kept && !next.hasAttribute(name)) now.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (name !== kept && now.getAttribute(name) !== value) now.setAttribute(name, value);
  }
  arrange(now, pairs(now, next));
}

/** Return the new list of children, reusing and updating existing nodes where they match. */
function pairs(now, next) {
  const known = new Map();
  for (const child of now.childNodes) known.set(kind(child), [...(known.get(kind(child)) ?? []), child]);
  return [...next.childNodes].map((child) => {
    const before = known.get(kind(child))?.shift();
    if (before) renew(before, child);
    return before ?? child;
  });
}

function arrange(parent, wanted) {
  const isTable = parent.nodeName === "TBODY";
  if (isTable) later.delete(parent);
  const changes = isTable && isHeld(parent) ? moved(parent, wanted) : 0;
  if (changes) later.set(parent, { wanted, changes });
  else put(parent, wanted);
  if (isTable) updateButton();
}

/** Return the number of rows that would be added, removed or reordered. */
function moved(parent, wanted) {
  const [before, after] = [[...parent.children], wanted.filter((node) => node.nodeType === Node.ELEMENT_NODE)];
  const stay = after.filter((row) => row.parentNode === parent);
  const order = before.filter((row) => stay.includes(row));
  return before.length + after.length - 2 * stay.length + stay.filter((row, place) => row !== order[place]).length;
}

function put(parent, wanted) {
  const focus = document.activeElement;
  const staying = new Set(wanted);
  for (const child of [...parent.childNodes]) if (!staying.has(child)) child.remove();
  let place = parent.firstChild;
  for (const child of wanted) {
    if (child === place) place = place.nextSibling;
    else parent.insertBefore(child, place);
  }
  if (focus.isConnected && focus !== document.activeElement) focus.focus({ preventScroll: true });
}

function updateButton() {
  const count = [...later.values()].reduce((sum, { changes }) => sum + changes, 0);
  button.hidden = !count;
  button.textContent = `Show ${count} ${count === 1 ? "change" : "changes"}`;
}

function show(all) {
  for (const [parent, { wanted }] of later) {
    if (all || !isHeld(parent)) {
      later.delete(parent);
      put(parent, wanted);
    }
  }
  updateButton();
}

/** Update several parts of the page, keeping the hovered or focused control at its screen position. */
export function renewAll(parts) {
  const held = document.querySelector("main :is(a, button, summary):is(:hover, :focus)");
  const before = held?.getBoundingClientRect().top;
  document.documentElement.style.overflowAnchor = held ? "none" : ""; // Avoid a second scroll correction.
  parts.forEach(([now, next]) => renew(now, next));
  if (held?.isConnected) scrollBy({ top: held.getBoundingClientRect().top - before, behavior: "instant" });
}

button.addEventListener("click", () => show(true));
for (const kind of ["pointerover", "focusout"]) {
  document.addEventListener(kind, () => later.size && setTimeout(show)); // Wait until the focus has moved.
}
