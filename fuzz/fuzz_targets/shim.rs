//! Turns a function that takes bytes into a fuzz target or, on stable Rust, into a program that
//! replays files.

macro_rules! target {
    ($run:path) => {
        #[cfg(fuzzing)]
        libfuzzer_sys::fuzz_target!(init: shim::seed_corpus(), |data: &[u8]| $run(data));

        #[cfg(not(fuzzing))]
        fn main() -> std::io::Result<()> {
            for file in std::env::args_os().skip(1) {
                $run(&std::fs::read(file)?);
            }
            Ok(())
        }
    };
}

/// Copies the saved inputs of this target into cargo-fuzz's default corpus, if that exists, before libFuzzer reads it.
#[cfg(fuzzing)]
pub fn seed_corpus() {
    let fuzz = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let target = env!("CARGO_BIN_NAME");
    let saved = std::fs::read_dir(fuzz.join("../corpora/fuzz").join(target));
    for input in saved.into_iter().flatten().flatten() {
        let copy = fuzz.join("corpus").join(target).join(input.file_name());
        // Without them, the search only starts from nothing.
        let _ = std::fs::copy(input.path(), copy);
    }
}
