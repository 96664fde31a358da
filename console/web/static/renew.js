// Makes a part of a page like its newest version, and leaves alone what somebody types into, has opened or points at.

const later = new Map(); // rows that would move under a hand, with how they will be
const button = document.getElementById("later");
const hand = matchMedia("(hover: hover)");

/** What an element is, so that its newest version is found among others. A control that does something else is another. */
function kind(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeType;
  const { href, name, value } = node.matches("a, button") ? node : {};
  return [node.nodeName, node.id, node.dataset.key ?? node.classList[0], href, name, value].join("\n");
}

const isHeld = (rows) => rows.contains(document.activeElement) || (hand.matches && rows.matches(":hover"));

/** Makes `now` like `next`, which is used up. */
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

/** The children as they are to be: each of the newest with the one that it is the newest version of, if there is any. */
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
  if (isTable) tell();
}

/** How many rows would come, go, or stand elsewhere. */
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

function tell() {
  const count = [...later.values()].reduce((sum, { changes }) => sum + changes, 0);
  button.hidden = !count;
  button.textContent = `${count} ${count === 1 ? "change" : "changes"}: show`;
}

function show(all) {
  for (const [parent, { wanted }] of later) {
    if (all || !isHeld(parent)) {
      later.delete(parent);
      put(parent, wanted);
    }
  }
  tell();
}

/** Renews some parts of the page; what somebody points at stays where it is on the screen. */
export function renewAll(parts) {
  const held = document.querySelector("main :is(a, button, summary):is(:hover, :focus)");
  const before = held?.getBoundingClientRect().top;
  document.documentElement.style.overflowAnchor = held ? "none" : ""; // else the browser does the same once more
  parts.forEach(([now, next]) => renew(now, next));
  if (held?.isConnected) scrollBy({ top: held.getBoundingClientRect().top - before, behavior: "instant" });
}

button.addEventListener("click", () => show(true));
for (const kind of ["pointerover", "focusout"]) {
  document.addEventListener(kind, () => later.size && setTimeout(show)); // once the focus is where it goes
}
