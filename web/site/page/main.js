// The entry point of the site. The URL fragment selects the page, so links, reloading and the Back button all work the same way.

import { openCatalog } from "./catalog.js";
import { byId, element } from "./dom.js";
import { EDIT, openEditor } from "./editor.js";
import { FOR_CHAPTER, isSingleFile, serveChapter } from "./engine.js";
import { COURSE, openCourse, openExercise } from "./exercises.js";
import { acceptFiles } from "./files.js";
import { closeMenu } from "./menu.js";
import { clearNotice, showError } from "./notice.js";
import { beginVisit, navigate, restoreFocus } from "./pages.js";
import { pause } from "./player.js";
import { PLAY, openPlayground } from "./playground.js";
import { openRun } from "./runs.js";
import { setShareEntries } from "./share.js";
import { workLoaded } from "./shared-work.js";
import { isTerminalLink, openTerminal } from "./terminal.js";

/**
 * Opens the page of a URL fragment, or resolves to the reason why there is none.
 * @param {string} fragment
 * @param {() => boolean} isCurrent
 * @returns {Promise<PageError | void>}
 */
function open(fragment, isCurrent) {
  const [section = ""] = fragment.split(/[/?]/);
  const rest = fragment.slice(section.length + 1);
  if (section === PLAY) return openPlayground(fragment, isCurrent);
  if (section === EDIT) return openEditor(rest || "00-tour", isCurrent);
  if (section === COURSE) return rest ? openExercise(rest, isCurrent) : openCourse(isCurrent);
  if (fragment === "lessons" || fragment === "museum") return openCatalog(fragment, isCurrent);
  if (fragment === "stories") return openCatalog("", isCurrent);
  return isTerminalLink(fragment) ? openTerminal(fragment, isCurrent) : openRun(fragment, isCurrent);
}

/** The fragment of the page that is shown. */
let shownFragment = "";

/** @param {Event} [event] */
async function route(event) {
  // Pausing schedules the previous page's URL, which the new visit must cancel.
  pause();
  const [fragment, isCurrent] = [location.hash.slice(1), beginVisit()];
  if (event instanceof HashChangeEvent) shownFragment = new URL(event.oldURL).hash.slice(1);
  if (event) clearNotice();
  closeMenu();
  const restoreShare = setShareEntries(() => []);
  const error = await open(fragment, isCurrent);
  if (!isCurrent()) return;
  if (error) {
    // The previous page stays, so that a bad link loses nothing. Without a previous page, the start page takes its place.
    if (byId("wait").hidden) {
      restoreShare();
      history.replaceState(null, "", `#${shownFragment}`);
    } else {
      await openRun("", isCurrent);
    }
    showError(error);
  }
  restoreFocus();
}

/** Hides the links to the book if the page was passed on as a single file. */
function lookForBook() {
  const onerror = () => {
    document.body.dataset.withoutBook = "";
    for (const anchor of document.querySelectorAll("a[href^='book/']")) anchor.toggleAttribute("hidden", true);
  };
  document.head.append(element("link", { rel: "stylesheet", media: "not all", href: "book/book.css", onerror }));
}

addEventListener("hashchange", route);
acceptFiles(navigate);
isSingleFile.then((isSingle) => isSingle && lookForBook());
if (location.hash === `#${FOR_CHAPTER}` && parent !== window) serveChapter();
else workLoaded.then(() => route());
