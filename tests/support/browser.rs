//! Opens pages in Chromium.

use std::{fs, path::Path, process::Command};

use super::root;

/// The page with a script from `tests/fixtures/pages`, which the page's own policy would not allow.
pub(crate) fn with_script(page: &str, script: &str) -> String {
    let (before, policy) = page.split_once("script-src ").unwrap();
    let (_, after) = policy.split_once(';').unwrap();
    let (body, end) = after.split_once("</body>").unwrap();
    let script = fs::read_to_string(root().join("tests/fixtures/pages").join(script)).unwrap();
    format!("{before}script-src 'unsafe-inline';{body}<script>{script}</script></body>{end}")
}

/// Opens the files in one browser and returns what they write to the console, or `None` without a browser.
pub(crate) fn console(folder: &Path, files: &[String]) -> Option<String> {
    let path = std::env::var_os("PATH")?;
    let names = ["chromium", "chromium-browser", "google-chrome"];
    let browser = std::env::split_paths(&path)
        .flat_map(|folder| names.map(|name| folder.join(name)))
        .find(|program| program.exists())?;
    let frames = files
        .iter()
        .map(|file| format!("<iframe src='{file}'></iframe>"));
    fs::write(folder.join("all.html"), frames.collect::<String>()).unwrap();
    let output = Command::new(browser)
        .args([
            "--headless=new",
            "--no-sandbox",
            "--disable-gpu",
            "--enable-logging=stderr",
        ])
        .args([
            "--virtual-time-budget=5000",
            "--dump-dom",
            "--disable-background-networking",
        ])
        .arg(format!(
            "--user-data-dir={}",
            folder.join("browser").display()
        ))
        .arg(format!("file://{}", folder.join("all.html").display()))
        .output()
        .unwrap();
    let log = String::from_utf8_lossy(&output.stderr).into_owned();
    let opened = String::from_utf8_lossy(&output.stdout)
        .matches("<iframe")
        .count();
    assert_eq!(opened, files.len(), "{log}");
    Some(
        log.lines()
            .filter(|line| line.contains("CONSOLE"))
            .collect::<Vec<_>>()
            .join("\n"),
    )
}
