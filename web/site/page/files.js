// Opens the scenarios and traces that the user drops on the page, and keeps them so that their links survive a reload.

import { byId } from "./dom.js";
import { tryRequest } from "./engine.js";
import { showError } from "./notice.js";

/** The size of the largest file that is sent to the simulator. `files.rs` has the same limit. */
const FILE_MIB_MAX = 32;
const picker = /** @type {HTMLInputElement} */ (byId("file"));

/**
 * Runs one operation on the stored files. Resolves to `undefined` if the browser has no such storage.
 * @template Result
 * @param {IDBTransactionMode} mode
 * @param {(files: IDBObjectStore) => IDBRequest<Result>} operation
 * @returns {Promise<Result | undefined>}
 */
function withFiles(mode, operation) {
  return new Promise((resolve, reject) => {
    const opening = indexedDB.open("tribunal");
    opening.onupgradeneeded = () => opening.result.createObjectStore("files");
    opening.onerror = reject;
    opening.onsuccess = () => {
      const transaction = opening.result.transaction("files", mode);
      const operating = operation(transaction.objectStore("files"));
      transaction.oncomplete = () => resolve(operating.result);
      transaction.onabort = reject;
    };
  }).catch(() => undefined);
}

/**
 * @param {Blob} blob
 * @returns {Promise<string>}
 */
const toBase64 = (blob) => new Promise((resolve, reject) => {
  const reader = new FileReader();
  reader.onload = () => resolve(String(reader.result).replace(/^[^,]*,?/, ""));
  reader.onerror = reject;
  reader.readAsDataURL(blob);
});

/** @param {string} link */
const nameIn = (link) => link.replace(/^play\//, "").split("?")[0] ?? "";

/**
 * Stores a text as the file to which a link refers.
 * @param {string} link
 * @param {string} text
 */
export async function keepText(link, text) {
  const file = { name: decodeURIComponent(nameIn(link).replaceAll("+", " ")), data: await toBase64(new Blob([text])) };
  if (file.name.includes(".")) await withFiles("readwrite", (files) => files.put(file, nameIn(link)));
}

/**
 * Sends a request about a link. If it fails because the simulator does not have the link's file, sends the stored file and tries again.
 * @param {string} link
 * @param {object} request
 */
export async function requestWithFile(link, request) {
  const reply = await tryRequest(request);
  const file = reply.error && !link.includes("toml=") && (await withFiles("readonly", (files) => files.get(nameIn(link))));
  return file && (await tryRequest({ site: "upload", ...file })).link ? tryRequest(request) : reply;
}

/**
 * @param {File} file
 * @param {(link: string) => unknown} open
 */
async function openFile(file, open) {
  const { name } = file;
  if (file.size > FILE_MIB_MAX * 2 ** 20) {
    return showError({ message: `${name} is too large for the browser, which opens up to ${FILE_MIB_MAX} MiB.`, help: "Open it in a terminal with `tribunal watch`." });
  }
  const data = await toBase64(file).catch(() => undefined);
  if (data === undefined) return showError({ message: `${name} cannot be read. Drop a single scenario or trace file.` });
  const { link, error } = await tryRequest({ site: "upload", name, data });
  if (!link) return error && showError(error);
  await withFiles("readwrite", (files) => files.put({ name, data }, link));
  open(link);
}

export const chooseFile = () => picker.click();

/** @param {(link: string) => unknown} open opens the link to a file */
export function acceptFiles(open) {
  picker.onchange = async () => {
    if (picker.files?.[0]) await openFile(picker.files[0], open);
    picker.value = "";
  };
  addEventListener("dragover", (event) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    document.body.classList.add("dragging");
  });
  addEventListener("dragleave", () => document.body.classList.remove("dragging"));
  addEventListener("drop", (event) => {
    document.body.classList.remove("dragging");
    const file = event.dataTransfer?.files[0];
    if (!file) return;
    event.preventDefault();
    openFile(file, open);
  });
}
