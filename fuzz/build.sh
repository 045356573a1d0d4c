#!/usr/bin/env bash
# Builds the fuzz targets for a fuzzing service, by the contract of OSS-Fuzz and ClusterFuzzLite: the targets go to the
# folder $OUT, and beside each a zip file with its saved inputs. Words are passed on to `cargo fuzz build`.
#     OUT=/tmp/targets fuzz/build.sh --dev -s none
set -euo pipefail
cd "$(dirname "$0")/.."
: "${OUT:?names no folder for the targets}"
mkdir -p "$OUT"
OUT=$(cd "$OUT" && pwd)

cargo fuzz build "$@"
profile=release
[[ " $* " == *" --dev "* || " $* " == *" -D "* ]] && profile=debug
triple=$(rustc -vV | sed -n 's/^host: //p')
for inputs in corpora/fuzz/*/; do
    target=$(basename "$inputs")
    cp "${CARGO_TARGET_DIR:-fuzz/target}/$triple/$profile/$target" "$OUT/"
    [[ ! -f fuzz/$target.dict ]] || cp "fuzz/$target.dict" "$OUT/"
    rm -f "$OUT/${target}_seed_corpus.zip"
    (cd "$inputs" && python3 -m zipfile -c "$OUT/${target}_seed_corpus.zip" ./*)
done
