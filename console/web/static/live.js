// Keeps a page as the cluster is: one stream of events while somebody sees it, and a look each minute in any case.

import { renewAll } from "./renew.js";

const OLD_MS = 12_000; // without a sign of life
const HIDDEN_MS = 30_000; // then the stream ends: a browser has six connections to a host, and a phone its battery
const LOOK_MS = 60_000; // what depends on the time alone changes without an event
const ANSWER_MS = 10_000;
const READ_MS = 1000; // nobody agrees to what has come under his finger just now; who types a name has seen it
const TELL_MS = 10_000; // what is read aloud comes no more often
const SETTLED_MS = 1500; // and only what has been so for this long
const AGAIN_MS = 1000; // for a page that waits for something of which the stream says nothing
const NEWS_MS = 8000;
const REPORTED_MAX = 100;
const PAUSES_MS = [1000, 2000, 4000, 5000];
const page = document.documentElement;
const silence = document.getElementById("silence");
const way = silence.querySelector("a");
const news = document.getElementById("news");
const told = document.getElementById("told");
const clock = (at) => new Date(at).toLocaleTimeString([], { hour12: false });
const tabs = new BroadcastChannel("live"); // of this browser
const reported = new Set();
let known = told.dataset.urgent.split("\n").filter(Boolean); // what a listener believes
let telling;
let stream;
let hiding;
let retry;
let attempt = 0;
let heard = Date.now();
let looked = Date.now();
let changed = 0;
let spoke = 0;
let isLooking = false;
let isOut = false; // the login has ended
let isLost = document.body.classList.contains("old");

/** Asks for this page again, and takes over what has changed. */
async function look() {
  if (isLooking) return;
  isLooking = true;
  try {
    const patience = new AbortController();
    const limit = setTimeout(() => patience.abort(), ANSWER_MS);
    const answer = await fetch(location.href, { signal: patience.signal });
    clearTimeout(limit);
    hear();
    if (answer.redirected && new URL(answer.url).pathname === "/login") {
      leave();
      return;
    }
    const next = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (!next.getElementById("notices")) return;
    // An order that is not possible now, or an answer that is given once: what it says, and what is typed there, stays.
    const isSame = answer.ok && !answer.redirected;
    if (isSame) document.dispatchEvent(new CustomEvent("renew", { detail: next })); // other scripts add what is theirs
    const before = document.querySelector("main").textContent;
    const parts = ["header .sentence", "#notices", ...(isSame ? ["main", "footer p"] : [])];
    renewAll(parts.map((part) => [document.querySelector(part), next.querySelector(part)]).filter(([a, b]) => a && b));
    if (before !== document.querySelector("main").textContent) changed = Date.now();
    if (isSame) document.title = next.title;
    document.body.className = next.body.className;
    page.dataset.state = next.documentElement.dataset.state;
    page.toggleAttribute("data-again", next.documentElement.hasAttribute("data-again"));
    looked = Date.now();
    next.querySelectorAll("#news li").forEach(add);
    askElsewhere();
  } catch {
    // nobody answered: the next sign of life, or its absence, is told
  } finally {
    isLooking = false;
  }
}

/** Puts in what other nodes say, where ours has lost the cluster. */
async function askElsewhere() {
  const place = document.getElementById("elsewhere");
  if (!place) return;
  const answer = await fetch("/elsewhere").catch(() => undefined);
  if (!answer?.ok) return;
  const found = new DOMParser().parseFromString(await answer.text(), "text/html").getElementById("seen");
  if (!found || !place.isConnected) return;
  const shown = place.querySelector("#seen");
  if (shown) renewAll([[shown, found]]);
  else place.replaceChildren(found);
}

/** A sign of life. */
function hear() {
  heard = Date.now();
  if (!silence.hidden && !isOut) {
    silence.hidden = true;
    look();
  }
}

/** The login has ended. What is typed stays, and the way back leads here. */
function leave() {
  isOut = true;
  follow(false);
  clearTimeout(retry);
  silence.querySelector("span").textContent = "You are not logged in any more.";
  way.href = `/login?to=${encodeURIComponent(location.pathname + location.search)}`;
  way.textContent = "Log in";
  silence.hidden = false;
}

function follow(wanted = true) {
  stream?.close();
  if (wanted) tabs.postMessage("seen");
  stream = wanted ? new EventSource("/api/v1/events") : undefined;
  if (!stream) return;
  stream.addEventListener("open", () => (attempt = 0));
  stream.addEventListener("state", (event) => {
    hear();
    const state = JSON.parse(event.data);
    if (document.hidden) summarize(state.name, state.urgent);
    else if (event.lastEventId !== page.dataset.state) look();
    announce(state);
  });
  stream.addEventListener("event", (event) => {
    hear();
    report(JSON.parse(event.data));
  });
  stream.addEventListener("tick", (event) => {
    hear();
    const { lost } = JSON.parse(event.data);
    if (lost !== isLost || Date.now() - looked > LOOK_MS) look();
    else if (lost) askElsewhere(); // the cluster goes on without this node, which hears nothing of it
    isLost = lost;
  });
  stream.addEventListener("reset", () => {
    if (!document.querySelector("main :is(input, textarea):focus")) location.reload();
  });
  stream.addEventListener("bye", leave);
  stream.addEventListener("error", tryAgain); // a browser does so only after some errors, and not soon
}

/** After a stream has ended, or nothing came of it. */
function tryAgain() {
  follow(false);
  clearTimeout(retry);
  retry = setTimeout(async () => {
    retry = undefined;
    if (document.hidden || isOut) return;
    await look(); // it may be the login
    if (isOut) return;
    if (Date.now() - heard < OLD_MS) follow();
    else tryAgain();
  }, PAUSES_MS[Math.min(attempt++, 3)] * (0.75 + Math.random() / 2));
}

function watch() {
  age();
  if (isOut || document.hidden || Date.now() - heard <= OLD_MS) return;
  if (silence.hidden) {
    const state = clock(document.querySelector("footer time").dateTime);
    silence.querySelector("span").textContent =
      `No answer from ${silence.dataset.node} since ${clock(heard)}. You see the state of ${state}.`;
    silence.hidden = false;
  }
  if (!retry) tryAgain(); // a machine that has slept hears nothing of a connection that is gone
}

/** For those who see nothing but the name of the page. */
function summarize(name, urgent) {
  document.title = `${urgent.length ? `(${urgent.length}!) ` : ""}${name || "Cluster"}`;
}

/** Has read aloud what needs somebody, and that nothing does any more: once, and only while it is true. */
function announce({ urgent, tone, sentence }) {
  const fresh = urgent.filter((each) => !known.includes(each));
  const isOver = known.length && !urgent.length && tone !== "busy";
  const text = isOver ? sentence : fresh.join(". ");
  if (text === telling?.text) return; // a cluster that never rests would put it off for ever
  clearTimeout(telling?.timer);
  telling = undefined;
  if (!text) {
    if (urgent.length) known = urgent;
    return;
  }
  const speak = () => {
    [known, spoke, telling] = [urgent, Date.now(), undefined];
    told.textContent = text;
  };
  telling = { text, timer: setTimeout(speak, Math.max(SETTLED_MS, spoke + TELL_MS - Date.now())) };
}

/** One sentence about what has just happened; the page follows. */
function report({ at, text, level, user, resource, node }) {
  for (const name of [resource, node]) {
    if (name) document.querySelector(`tr[data-key="${CSS.escape(name)}"]`)?.classList.add("stirred");
  }
  if (user && user === news.dataset.user) return;
  const [line, time] = [document.createElement("li"), document.createElement("time")];
  line.className = level;
  time.dateTime = new Date(at * 1000).toISOString();
  line.append(`${user ? `${user}: ` : ""}${text}, `, time);
  add(line);
}

/** Shows it for a while, and once: a page that was asked for meanwhile has it as well. */
function add(line) {
  const key = line.querySelector("time").dateTime.slice(0, 19) + line.firstChild.textContent;
  line.remove();
  if (reported.has(key)) return;
  reported.add(key);
  if (reported.size > REPORTED_MAX) reported.delete(reported.values().next().value);
  if (location.pathname === document.querySelector(".cluster").pathname && line.className === "wrong") return; // said there
  const cross = document.createElement("button");
  cross.type = "button";
  cross.textContent = "×";
  cross.setAttribute("aria-label", "Close");
  cross.addEventListener("click", () => line.remove());
  line.append(cross);
  news.append(line);
  [...news.children].slice(0, -3).forEach((old) => old.remove());
  setTimeout(() => line.remove(), NEWS_MS);
  age();
}

function age() {
  for (const time of news.querySelectorAll("time")) {
    const past = Math.max(0, Math.round((Date.now() - Date.parse(time.dateTime)) / 1000));
    time.textContent = past ? `${past} s ago` : "now";
  }
}

// The connections are for those that somebody sees.
tabs.addEventListener("message", () => document.hidden && follow(false));
document.addEventListener("visibilitychange", () => {
  clearTimeout(hiding);
  if (document.hidden) {
    hiding = setTimeout(() => follow(false), HIDDEN_MS);
  } else if (!isOut) {
    look();
    if (!stream) follow();
  }
});
// What is old can't be acted upon, neither by hand nor by key.
function check(event) {
  const isOrder = event.target.closest('main :is(a[href^="/act"], button:not([type=button]), form)');
  const { expect, confirm } = event.target.closest("form")?.elements ?? {};
  const isAgreement = expect && !confirm && Date.now() - changed < READ_MS;
  if (!isOrder || (silence.hidden && !isAgreement)) return;
  event.preventDefault();
  if (!silence.hidden) silence.scrollIntoView({ block: "center" });
}
for (const kind of ["click", "submit"]) document.addEventListener(kind, check, true);
way.addEventListener("click", (event) => {
  if (isOut) return;
  event.preventDefault();
  attempt = 0;
  look();
});
setInterval(watch, 1000);
setInterval(() => page.hasAttribute("data-again") && !document.hidden && !isOut && look(), AGAIN_MS);
setInterval(async () => {
  if (!document.hidden || stream || isOut) return;
  const answer = await fetch("/api/v1/cluster").catch(() => undefined);
  if (answer?.ok) {
    const { name, urgent } = await answer.json();
    summarize(name, urgent);
  }
}, LOOK_MS);
news.querySelectorAll("li").forEach(add);
askElsewhere();
follow();
