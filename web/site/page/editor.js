// The editor for the text of a scenario. An unfinished text is kept until it runs or the user discards it.

import { byId, download, element, fill } from "./dom.js";
import { request } from "./engine.js";
import { keepText, requestWithFile } from "./files.js";
import { navigate, showPage } from "./pages.js";
import { drafts } from "./storage.js";

export const EDIT = "edit";
const text = /** @type {HTMLTextAreaElement} */ (byId("text"));
const lines = byId("lines");
/** The link of the run whose scenario is being edited, and that scenario. */
let edited = { link: "", name: "", text: "" };

/** @param {number} [wrong] the number of the line that has an error */
function numberLines(wrong) {
  const numbers = text.value.split("\n").map((_, index) => element("div", { className: index + 1 === wrong ? "wrong" : "" }, String(index + 1)));
  fill(lines);
  for (const number of numbers) lines.append(number);
  lines.scrollTop = text.scrollTop;
}

const discardDraft = () => drafts.change((stored) => delete stored.texts[edited.link]);

async function run() {
  const { link, error } = await request({ site: "edit", text: text.value, link: edited.link });
  if (link) {
    await keepText(link, text.value);
    discardDraft();
    return navigate(link);
  }
  if (!error?.place) return;
  const [line, start, end] = error.place;
  numberLines(line);
  text.focus();
  text.setSelectionRange(start, Math.max(end, start + 1));
  text.scrollTop = (line - 4) * (text.scrollHeight / text.value.split("\n").length);
}

/**
 * @param {string} link
 * @param {() => boolean} isCurrent
 * @returns {Promise<PageError | undefined>}
 */
export async function openEditor(link, isCurrent) {
  const { save, error } = await requestWithFile(link, { site: "source", link });
  if (!save || !isCurrent()) return error;
  edited = { link, ...save };
  text.value = drafts.read().texts[link] ?? save.text;
  showPage("editor", `Edit ${save.name}`);
  numberLines();
  text.setSelectionRange(0, 0);
  text.scrollTop = 0;
  return undefined;
}

byId("editor-run").onclick = run;
byId("editor-download").onclick = () => download({ name: edited.name, text: text.value });
byId("editor-discard").onclick = () => {
  discardDraft();
  navigate(edited.link);
};
text.oninput = () => {
  numberLines();
  drafts.change((stored) => (stored.texts[edited.link] = text.value));
};
text.onscroll = () => (lines.scrollTop = text.scrollTop);
