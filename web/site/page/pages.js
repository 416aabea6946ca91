// Shows one page of the site at a time, and keeps the URL and the header in step with it.

import { byId } from "./dom.js";

const PAGES = ["wait", "run", "playground", "list", "terminal", "editor"];
const COURSE_SECTIONS = ["lessons", "learn"];
/** The time for which a changed URL is held back, because browsers reject hundreds of changes per minute. */
const URL_DELAY_MS = 200;

let visits = 0;
let urlTimer = 0;
/** @type {string | undefined} */
let pendingUrl;
let hashBeforePending = "";

/** Starts a navigation. The returned function says whether it is still the latest one. */
export function beginVisit() {
  visits += 1;
  const visit = visits;
  clearTimeout(urlTimer);
  pendingUrl = undefined;
  return () => visit === visits;
}

/**
 * @param {string} id
 * @param {string} title
 * @param {string} [section] the URL fragment of the header's link that leads to this page
 */
export function showPage(id, title, section = "") {
  const isNew = byId(id).hidden || document.title !== `${title} · Tribunal`;
  for (const page of PAGES) byId(page).hidden = page !== id;
  document.title = `${title} · Tribunal`;
  for (const anchor of document.querySelectorAll("header.site .sections a")) {
    const href = anchor.getAttribute("href");
    anchor.ariaCurrent = href === `#${section}` || (href === "book/course.html" && COURSE_SECTIONS.includes(section)) ? "true" : null;
  }
  if (isNew) scrollTo({ top: 0 });
}

/** Moves the focus to a page's heading if the control that had it is gone, so that a keyboard continues on the new page. */
export function restoreFocus() {
  if (visits <= 1 || (document.activeElement !== document.body && document.activeElement?.checkVisibility())) return;
  [...document.querySelectorAll("h1")].find((heading) => heading.checkVisibility())?.focus({ preventScroll: true });
}

/** Writes a URL that is being held back. */
export function flushUrl() {
  clearTimeout(urlTimer);
  // The address can change before the browser delivers the event that starts the next visit.
  const isSamePage = location.hash === hashBeforePending;
  if (pendingUrl !== undefined && isSamePage && location.hash.slice(1) !== pendingUrl) history.replaceState(null, "", `#${pendingUrl}`);
  pendingUrl = undefined;
}

/**
 * Puts the current step in the URL without adding an entry to the browser's history.
 * @param {string} fragment
 */
export function replaceUrl(fragment) {
  clearTimeout(urlTimer);
  [pendingUrl, hashBeforePending] = [fragment, location.hash];
  urlTimer = setTimeout(flushUrl, URL_DELAY_MS);
}

/** @param {string} fragment */
export function navigate(fragment) {
  flushUrl();
  if (location.hash === `#${fragment}`) dispatchEvent(new Event("hashchange"));
  else location.hash = fragment;
}

/**
 * @param {string} link
 * @param {string} option such as `at=412`
 */
export const withOption = (link, option) => `${link}${link.includes("?") ? "&" : "?"}${option}`;

// The Back button must return to the step that the user has left.
addEventListener("click", ({ target }) => void (target instanceof Element && target.closest("a") && flushUrl()), { capture: true });
addEventListener("pagehide", flushUrl);
