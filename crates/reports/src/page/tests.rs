use std::{env, fs, path::Path};

use base64::{Engine, engine::general_purpose::STANDARD};
use sha2::{Digest, Sha256};

use super::{POLICY, SCRIPT, STYLE};

/// `SIBCHECK_REGENERATE=1 cargo test --lib reports::page` writes the policy anew.
#[test]
fn the_policy_allows_this_style_and_script_and_nothing_else() {
    let hash = |text: &str| format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)));
    let (style, script) = (hash(STYLE), hash(SCRIPT));
    let policy = format!(
        "default-src 'none'; style-src {style}; script-src {script}; base-uri 'none'; form-action 'none'\n"
    );
    if env::var_os("SIBCHECK_REGENERATE").is_some() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/page/policy.txt");
        fs::write(file, policy).unwrap();
        return;
    }
    assert_eq!(POLICY, policy);
}
