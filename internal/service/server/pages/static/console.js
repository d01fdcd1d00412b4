// Keeps a page of the console current. Everything else works without this script.
"use strict";

const every = 2000;
const patience = 10000;
const url = document.body.dataset.url;
const live = "live" in document.body.dataset;
const local = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "long" });
const minutes = new Intl.DateTimeFormat(undefined, { year: "numeric", month: "short", day: "numeric", hour: "numeric", minute: "2-digit", timeZoneName: "short" });
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "long" });
let latest = document; // the newest version of the page
let answered = Date.now();
let sending = false;

function localize(root) {
  for (const time of root.querySelectorAll("time")) {
    const at = new Date(time.dateTime);
    delete time.dataset.zone;
    if ("relative" in time.dataset) time.title = local.format(at);
    else if ("minutes" in time.dataset) time.textContent = minutes.format(at);
    else time.textContent = (time.closest("#age") && Date.now() - at < 12 * 3600e3 ? clock : local).format(at);
  }
}

// A question is held while a person may be reading it: that of a dialog while it is open, that of a page always.
function held(node) {
  return node.nodeType === Node.ELEMENT_NODE && "question" in node.dataset && (!node.popover || node.matches(":popover-open"));
}

// A held question stays as it is, with the form that the server will refuse, and says that it has changed.
function flag(node) {
  node.querySelector(".changed").hidden = false;
}

function copyAttributes(old, fresh) {
  const personal = (name) => name === "open" || (name === "value" && "keep" in old.dataset);
  for (const { name } of [...old.attributes]) {
    if (!fresh.hasAttribute(name) && !personal(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value && !personal(name)) old.setAttribute(name, value);
  }
}

// The property id of a form is its field of that name.
function idOf(node) {
  return node.getAttribute?.("id");
}

// morph makes a node like another one. It keeps the nodes that both have, and with them focus, selection and what was typed.
function morph(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (held(old) && old.dataset.question !== fresh.dataset.question) return flag(old);
  copyAttributes(old, fresh);
  const wanted = new Set([...fresh.children].map((child) => idOf(child)));
  const named = new Map();
  for (const child of [...old.children]) {
    if (!idOf(child)) continue;
    if (wanted.has(idOf(child))) named.set(idOf(child), child);
    else if (held(child) && child.popover) flag(child);
    else child.remove();
  }
  const unnamed = [...old.childNodes].filter((child) => !idOf(child));
  const children = [...fresh.childNodes].map((child) => {
    const at = idOf(child) ? -1 : unnamed.findIndex((other) => other.nodeName === child.nodeName);
    const kept = at >= 0 ? unnamed.splice(at, 1)[0] : named.get(idOf(child));
    if (kept?.nodeName !== child.nodeName) {
      kept?.remove();
      return document.importNode(child, true);
    }
    morph(kept, child);
    return kept;
  });
  for (const child of unnamed) child.remove();
  arrange(old, children);
}

// arrange puts children into their order. The others move around one with the focus or an open dialog, which a move would end.
function arrange(parent, children) {
  let next = parent.firstChild;
  for (const child of children) {
    const stays = child === next || (child.parentNode === parent && (held(child) || child.contains(document.activeElement)));
    if (stays) next = child.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function show() {
  for (const id of ["age", "main", "dialogs"]) morph(document.getElementById(id), latest.getElementById(id));
  document.title = latest.title;
}

// Without an answer nothing stays green, and the age becomes a time, which cannot go out of date.
function setOffline(offline) {
  document.body.classList.toggle("offline", offline);
  document.getElementById("offline").hidden = !offline;
  if (!offline) return;
  for (const time of document.querySelectorAll("#age time")) delete time.dataset.relative;
  localize(document.getElementById("age"));
}

async function refresh() {
  const answer = await fetch(url, { redirect: "manual", cache: "no-store", signal: AbortSignal.timeout(patience) });
  if (sending) return;
  if (answer.status === 401) {
    sending = true; // the sign-in has ended; the page that says so waits for a click
    return location.reload();
  }
  if (answer.status === 429 || answer.status >= 500) throw new Error(answer.statusText);
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (!page.getElementById("dialogs")) throw new Error("not a page of the console");
  if (page.getElementById("user") && !document.getElementById("user")) {
    sending = true; // this is the page of an outage, which has no header
    return location.reload();
  }
  localize(page);
  latest = page;
  answered = Date.now();
  show();
  setOffline(false);
}

async function loop() {
  if (!document.hidden && !sending) await refresh().catch(() => setOffline(true));
  setTimeout(loop, every);
}

document.addEventListener("visibilitychange", () => {
  if (live && !document.hidden && Date.now() - answered > patience) document.body.classList.add("offline");
});

document.addEventListener("click", (event) => {
  const button = event.target.closest("button");
  if (button && "renew" in button.dataset) {
    button.closest("[data-question]").remove();
    show();
    document.getElementById("main").focus();
  } else if (button && button.dataset.copy) {
    navigator.clipboard.writeText(document.getElementById(button.dataset.copy).textContent).then(() => (button.textContent = "Copied"));
  }
});

// What was typed into a dialog goes with it. Its next click would send that otherwise.
document.addEventListener("beforetoggle", (event) => event.newState === "closed" && event.target.popover && event.target.querySelector("form").reset(), true);

document.addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  sending = true;
  event.submitter?.setAttribute("aria-busy", "true");
  setTimeout(() => (sending = false), 6 * patience); // the person may have stopped the browser
});

// A page from the browser's history has an old request id.
addEventListener("pageshow", (event) => event.persisted && location.reload());

// The answer to a form is shown under the address of its page, so that a reload does not send it again.
if (location.pathname.startsWith("/actions/")) history.replaceState(null, "", url);
for (const button of document.querySelectorAll("[data-copy]")) button.hidden = !navigator.clipboard;
localize(document);
if (live) setTimeout(loop, every);
