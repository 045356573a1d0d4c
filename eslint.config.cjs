// The JavaScript files that are linted. Add each new one.
module.exports = [
  { ignores: ["target", "fuzz", "**/*.js"] },
  {
    ...require("@eslint/js").configs.recommended,
    files: ["libraries/**/*.mjs", "examples/libraries/**/*.mjs"],
    languageOptions: { globals: { process: "readonly", structuredClone: "readonly" } },
  },
];
