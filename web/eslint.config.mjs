// The lint rules for the playground's script and its test. `.ci/web` runs them from the root of the repository.

import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { files: ["tui/site/page/*.js"], languageOptions: { sourceType: "script", globals: globals.browser } },
  { files: ["web/**/*.mjs"], languageOptions: { globals: globals.node } },
];
