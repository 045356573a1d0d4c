// The JavaScript files that are linted. Add each new one.
module.exports = [
  { ignores: ["target", "fuzz", "**/*.js"] },
  {
    ...require("@eslint/js").configs.recommended,
    files: ["libraries/**/*.mjs", "examples/libraries/**/*.mjs", "tests/adapters/*.mjs"],
    languageOptions: { globals: { console: "readonly", process: "readonly", structuredClone: "readonly" } },
  },
];
