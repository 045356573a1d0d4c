use std::{env, fs, path::Path};

use sha2::{Digest, Sha256};

use super::{POLICY, SCRIPT, STYLE};

/// Base64 of bytes whose number is no multiple of three, or is one.
fn base64(bytes: &[u8]) -> String {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::new();
    for group in bytes.chunks(3) {
        let bits = (0..3).fold(0, |bits, at| {
            bits << 8 | u32::from(group.get(at).copied().unwrap_or(0))
        });
        for at in 0..4 {
            let letter = LETTERS[(bits >> (18 - 6 * at) & 63) as usize];
            text.push(if at > group.len() { '=' } else { letter.into() });
        }
    }
    text
}

/// `SIBCHECK_REGENERATE=1 cargo test --lib reports::page` writes the policy anew.
#[test]
fn the_policy_allows_this_style_and_script_and_nothing_else() {
    let hash = |text: &str| format!("'sha256-{}'", base64(&Sha256::digest(text)));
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
