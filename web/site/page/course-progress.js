// Marks the finished chapters in the table of contents, and leads from the course's first page to the next one.

import { element, fill, link } from "./dom.js";
import { siteUrl } from "./engine.js";
import { GRADED, bestAnswer } from "./grades.js";
import { WORK_CHANGED } from "./shared-work.js";
import { chapters } from "./storage.js";

const startButtons = element("div", { className: "course-start" });

/** A chapter is finished when its questions are answered and its exercise has passed. */
export function showProgress() {
  const { answered } = chapters.read();
  const entries = /** @type {HTMLAnchorElement[]} */ ([...document.querySelectorAll("#chapters a[data-questions]")]);
  let next;
  for (const entry of entries) {
    const page = entry.pathname.replace(/^.*\/|\.html$/g, "");
    const { questions = "", exercise } = entry.dataset;
    const done = questions.split(" ").filter(Boolean).map((index) => answered.includes(`${page}/${index}`));
    if (exercise) done.push(bestAnswer(exercise) !== undefined);
    const [mark, ariaLabel] = done.every(Boolean) ? ["✓", "finished"] : ["◐", "begun"];
    entry.querySelector(".mark")?.remove();
    if (done.includes(true)) entry.append(element("span", { className: "mark", role: "img", ariaLabel }, mark));
    if (done.includes(false)) next ??= entry;
  }
  if (!location.pathname.endsWith("/course.html")) return;
  const verb = document.querySelector("#chapters .mark") ? "Continue" : "Start";
  fill(startButtons, next && link({ label: `${verb}: ${next.firstChild?.textContent}`, href: next.href }, "button lead"),
    link({ label: "Exercises and your receipt", href: `${siteUrl}#learn` }, "button"), link({ label: "Lessons", href: `${siteUrl}#lessons` }, "button"));
  document.querySelector("h1")?.after(startButtons);
}

for (const event of [WORK_CHANGED, "storage", GRADED]) addEventListener(event, showProgress);
