// Keyboard shortcuts, Copy buttons for commands, and removal of saved input on logout.
// All pages also work without this script.

const dialog = document.getElementById("keys");
const hint = document.getElementById("keys-hint");
const choice = document.getElementById("keys-on");
const places = { n: "/", r: "/resources", s: "/nodes", f: "/fencing", h: "/history", c: "/drafts", w: "/what-if", a: "/access" };
const KEPT = "keys";
let began = false;

function isOn() {
  try {
    return localStorage.getItem(KEPT) !== "off";
  } catch {
    return true; // Storage is unavailable.
  }
}

function keep(on) {
  try {
    localStorage.setItem(KEPT, on ? "on" : "off");
  } catch {
    // Without storage, the setting applies only to this page.
  }
}

function step(by) {
  const links = [...document.querySelectorAll("main article a, main .chips a:first-child, main th[scope=row] a")];
  const place = links.indexOf(document.activeElement);
  links[place < 0 ? 0 : Math.min(Math.max(place + by, 0), links.length - 1)]?.focus();
}

function pressed(event) {
  const typing = event.target.closest("input, select, textarea, dialog");
  if (!choice.checked || typing || event.ctrlKey || event.metaKey || event.altKey) return;
  const key = event.key;
  const link = began && places[key] && document.querySelector(`nav a[href="${places[key]}"]`);
  if (link) link.click();
  else if (key === "/") document.querySelector("header input[type=search]").focus();
  else if (key === "j") step(1);
  else if (key === "k") step(-1);
  else if (key === "?") dialog.showModal();
  else if (key !== "g") {
    began = false;
    return;
  }
  began = key === "g";
  event.preventDefault();
}

/** Add a Copy button to a command, if the clipboard API is available. */
function addCopying(command) {
  if (!navigator.clipboard) return;
  const button = document.createElement("button");
  button.type = "button";
  button.className = "copy";
  button.textContent = "Copy";
  button.setAttribute("aria-label", `Copy ${command.textContent}`);
  command.after(button);
}

async function copy(event) {
  const button = event.target.closest("button.copy");
  if (!button) return;
  await navigator.clipboard.writeText(button.previousElementSibling.textContent);
  button.textContent = "Copied";
  setTimeout(() => (button.textContent = "Copy"), 2000);
}

/** Delete the user's saved input and drafts on logout. An expired session keeps them. */
function forgetUser() {
  try {
    for (const key of Object.keys(localStorage).filter((each) => /^(typed|draft):/.test(each))) {
      if ((JSON.parse(localStorage.getItem(key)).user ?? document.body.dataset.user) === document.body.dataset.user) {
        localStorage.removeItem(key);
      }
    }
  } catch {
    // Storage is unavailable, so there is nothing to delete.
  }
}

document.querySelector('form[action$="/logout"]')?.addEventListener("submit", forgetUser);
choice.checked = isOn();
choice.addEventListener("change", () => keep(choice.checked));
hint.hidden = false;
document.getElementById("keys-open").addEventListener("click", () => dialog.showModal());
document.addEventListener("keydown", pressed);
document.addEventListener("click", copy);
document.querySelectorAll("code.command").forEach(addCopying);
document.addEventListener("renew", (event) => event.detail.querySelectorAll("code.command").forEach(addCopying));
