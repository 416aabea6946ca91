// The entry point of an exported walkthrough, which has a layout for a wide screen and one for a phone.

import { byId, element, fill, setText } from "./dom.js";
import { resizeWalkthrough, showWalkthrough } from "./player.js";

/** @type {[Walkthrough, Walkthrough]} */
const [wide, narrow] = JSON.parse(byId("walkthroughs").textContent ?? "");
const isPhone = matchMedia("(max-width: 700px)");
const fitting = () => (isPhone.matches ? narrow : wide);

byId("run").hidden = false;
setText(byId("run-heading"), "A run of Tribunal");
fill(byId("related"), element("h2", {}, "Open this run in a terminal"), element("code", {}, wide.command));
showWalkthrough(fitting(), {
  index: Math.max(0, wide.steps.findIndex(({ at }) => location.hash === `#at=${at}`)),
  onStep: ({ at }) => history.replaceState(null, "", `#at=${at}`),
});
isPhone.onchange = () => resizeWalkthrough(fitting());
