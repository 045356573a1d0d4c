//! The files of earlier releases still open.

// The other classes run in `tests/programs/`, to which continuous integration refuses namespaces.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_kept_plan_of_a_server_fails_until_the_fix() {
    use crate::support::{Said, have, path};

    if crate::namespaces::cluster().is_some() && have("python3") {
        for release in ["46f726c", "7261660"] {
            let mut python = std::process::Command::new("python3");
            python
                .args([&format!("tests/released/as_of_{release}/pins.py"), "Server"])
                .current_dir(env!("CARGO_MANIFEST_DIR"))
                .env("PATH", path())
                .env("SIBCHECK", env!("CARGO_BIN_EXE_sibcheck"));
            Said::by(&mut python).expect(0, &[]);
        }
    }
}
