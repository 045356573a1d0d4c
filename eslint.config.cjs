// Older files, which are not linted. Add no new one.
const older = [
  "examples/nodes/javascript/{dvv_store,dvv_store_dup_dots,dvv_store_wall_clock,g_set,gossip_store,kafka,lin_kv}.js",
  "crates/reports/src/page/script.js",
  "tests/fixtures/nodes/runtimes.js",
  "tests/fixtures/pages/{geometry,use}.js",
  "tests/fixtures/virtual_time/waits.js",
];

module.exports = [
  { ignores: ["**/target", "**/sibcheck-results", "dist", ...older] },
  require("@eslint/js").configs.recommended,
  { languageOptions: { globals: require("globals").nodeBuiltin } },
  { files: ["**/*.{js,cjs}"], languageOptions: { sourceType: "commonjs", globals: require("globals").node } },
];
