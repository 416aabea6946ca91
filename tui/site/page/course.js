// The exercises of the page: their list, a task with an editor, the grade, hints, and the receipt for a teacher.
//
// `tui/site/src/page/course.rs` has the tasks and grades the answers. What a student has written stays in this browser.
"use strict";

const COURSE = "learn";
/** What the student has: a name, the answers by their files, the exercises that are passed, and how many hints were seen of each. */
const done = { name: "", answers: {}, passed: [], hints: {} };

/** Some browsers keep nothing for a page that is a file. Then the answers last as long as the page. */
function keep() {
  try {
    localStorage.setItem("tribunal-learn", JSON.stringify(done));
  } catch {
    tell("This browser cannot save your answers. Download the receipt before you close the page.");
  }
}

const about = async (question) => (await ask({ do: "course", about: question })).course ?? {};

/** Called once, before the first link is opened. */
function beginCourse() {
  try {
    Object.assign(done, JSON.parse(localStorage.getItem("tribunal-learn")));
  } catch {
    // Nothing was kept.
  }
  $("name").value = done.name;
  $("name").onchange = () => {
    done.name = $("name").value.trim();
    keep();
  };
  $("receipt").onclick = async () => {
    const answers = {};
    for (const { id, is_shop } of (await about({ ask: "list" })).list ?? []) {
      // All pieces of the shop are about one file: that it is there does not say which of them were begun.
      const text = done.answers[is_shop ? "shop.toml" : `${id}.toml`];
      if (text !== undefined && (!is_shop || done.passed.includes(id))) answers[id] = text;
    }
    const { receipt } = await about({ ask: "receipt", name: done.name || "answers", answers });
    if (receipt) download(receipt);
  };
}

/** Shows the list, or the exercise that a link names. */
async function showCourse(link) {
  const id = link.slice(COURSE.length + 1);
  if (id) return showExercise(id);
  const { list: exercises } = await about({ ask: "list" });
  if (!exercises) return;
  const items = (isShop) => exercises.filter(({ is_shop }) => is_shop === isShop).map(({ id, title, minutes }) => {
    const item = document.createElement("li");
    const link = document.createElement("a");
    link.href = `#${COURSE}/${id}`;
    link.textContent = id;
    item.append(link, ` ${title} (${minutes} minutes)${done.passed.includes(id) ? " ✓ passed" : ""}`);
    return item;
  });
  $("exercises").replaceChildren(...items(false));
  $("pieces").replaceChildren(...items(true));
  document.title = "Exercises · Tribunal";
  show("course");
}

async function showExercise(id) {
  const { task } = await about({ ask: "task", id, text: answerOf(id), name: done.name });
  if (!task) return void (location.hash = `#${COURSE}`);
  const heading = document.createElement("h2");
  heading.textContent = `${id}: ${task.title}`;
  $("task").replaceChildren(heading, ...task.paragraphs.map(paragraph));
  const answer = $("answer");
  answer.value = task.text;
  answer.rows = Math.max(8, Math.min(24, task.text.split("\n").length + 2));
  answer.oninput = () => {
    done.answers[task.file] = answer.value;
    keep();
  };
  $("result").replaceChildren();
  $("story").hidden = !task.story;
  $("story").href = `#${task.story}`;
  $("check").onclick = () => check(task);
  $("hint").onclick = () => hint(task);
  $("begin-again").onclick = () => {
    delete done.answers[task.file];
    keep();
    showExercise(id);
  };
  document.title = `${id} · Tribunal`;
  show("exercise");
}

const answerOf = (id) => done.answers[`${id}.toml`] ?? (/-shop-/.test(id) ? done.answers["shop.toml"] : undefined);

/** A text with its lines. */
function paragraph(words) {
  const made = document.createElement("p");
  made.textContent = words;
  return made;
}

async function check({ id, file }) {
  done.answers[file] = $("answer").value;
  const { graded } = await about({ ask: "grade", id, text: $("answer").value, name: done.name });
  // The message above tells what is wrong with the text.
  if (!graded) return void $("result").replaceChildren();
  done.passed = done.passed.filter((passed) => passed !== id).concat(graded.is_passed ? [id] : []);
  keep();
  const goals = graded.goals.map(([text, isReached]) => {
    const goal = paragraph(`${isReached ? "✓ passed" : "✗ failed"}: ${text}`);
    goal.className = isReached ? "reached" : "missed";
    return goal;
  });
  const miss = graded.miss.map(([label, text]) => {
    const row = paragraph(` ${text}`);
    const name = document.createElement("b");
    name.textContent = label;
    row.prepend(name);
    return row;
  });
  const end = graded.is_passed ? [paragraph("Passed."), paragraph(graded.note)] : [];
  const link = document.createElement("a");
  link.textContent = "View this run";
  link.href = `#${graded.link}`;
  $("result").replaceChildren(...goals, ...miss, ...end, ...(graded.link ? [link] : []));
}

/** One more hint each time; after the last one the solution. */
async function hint({ id, hints }) {
  const seen = Math.min((done.hints[id] ?? 0) + 1, hints + 1);
  done.hints[id] = seen;
  keep();
  const shown = [];
  for (let number = 1; number <= Math.min(seen, hints); number += 1) {
    shown.push(paragraph(`${number}. ${(await about({ ask: "hint", id, number, name: done.name })).words}`));
  }
  if (seen > hints) {
    const solution = document.createElement("pre");
    solution.textContent = (await about({ ask: "solution", id, name: done.name })).words;
    shown.push(paragraph("Here is one solution. Any answer that meets the goals is equally valid."), solution);
  }
  $("result").replaceChildren(...shown);
}
