// The lint rules for the page's modules and their tests. `.ci/web` runs them from the root of the repository.

import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["web/site/page/book.js", "web/test/chromium.mjs", "web/test/hashes.mjs"] },
  js.configs.recommended,
  { files: ["web/site/page/*.js"], languageOptions: { globals: globals.browser } },
  { files: ["web/**/*.mjs", "tests/simulated-time/**/*.cjs"], languageOptions: { globals: globals.node } },
  // The functions of this module run in the page.
  { files: ["web/test/geometry.mjs"], languageOptions: { globals: globals.browser } },
];
