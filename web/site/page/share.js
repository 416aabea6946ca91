// The menu of the Share button. Each page adds the entries that apply to it.

import { byId } from "./dom.js";
import { isSingleFile } from "./engine.js";
import { chooseFile } from "./files.js";
import { openMenu } from "./menu.js";
import { showNotice } from "./notice.js";
import { flushUrl } from "./pages.js";

/** @typedef {import("./menu.js").Entry} Entry */

/** @type {() => Entry[]} */
let pageEntries = () => [];

/**
 * Sets the entries of the current page, and returns a function that restores the previous ones.
 * @param {() => Entry[]} entries
 */
export function setShareEntries(entries) {
  const previous = pageEntries;
  pageEntries = entries;
  return () => void (pageEntries = previous);
}

/**
 * @param {string} text
 * @param {string} confirmation
 */
export async function copy(text, confirmation) {
  try {
    await navigator.clipboard.writeText(text);
    showNotice(confirmation);
  } catch {
    // A page from a server without TLS has no clipboard.
    prompt("Copy this text to the clipboard:", text);
  }
}

/** @param {string} fragment */
export async function copyLink(fragment) {
  const address = document.querySelector("meta[name=public-address]")?.getAttribute("content");
  const isLocal = !address && (location.protocol === "file:" || !(await isSingleFile));
  const warning = " It works only on this computer. To reach someone else, send a downloaded file or the command.";
  await copy(`${address || location.href.split("#")[0]}#${fragment}`, `The link has been copied.${isLocal ? warning : ""}`);
}

byId("share").onclick = () => {
  flushUrl();
  const open = { label: "Open a scenario or a trace", note: "You can also drop the file on this page.", choose: chooseFile };
  const entries = pageEntries();
  const link = { label: "Copy a link to this page", choose: () => copyLink(location.hash.slice(1)) };
  openMenu(byId("share"), "Share", [], [...(entries.length > 0 ? entries : [link]), open]);
};
