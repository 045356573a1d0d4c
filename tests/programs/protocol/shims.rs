//! The shims in `examples/shims/` report what their stores do.

#![cfg(target_os = "linux")]

use std::fs;

use crate::support::{self, CommandOutput, for_each_parallel, have, root, run_args, sibcheck};

#[test]
fn the_shim_finds_what_its_store_loses() {
    if !have("python3") {
        return;
    }
    let shim = "python3 examples/shims/http_shim.py examples/shims/http_store.py";
    let dialect = "examples/dialects/shim.toml";
    let brief = "--seed 1 --runs 1 --leave-out all --shrink-for 1s --all-faults-at-once --faults none --ops 40";
    for_each_parallel(&[("", 0), (" --last-writer-wins", 1)], |(store, code)| {
        let bin = format!("{shim}{store}");
        let results = support::empty_folder(&format!("shims-shim-{code}"));
        let results = results.to_str().unwrap();
        let check = [
            "check",
            "--bin",
            &bin,
            "--dialect",
            dialect,
            "--results",
            results,
        ];
        let arguments: Vec<&str> = check.into_iter().chain(brief.split(' ')).collect();
        run_args(root(), &arguments).expect(*code, &[]);
    });
}

/// A store whose answers the shim can never parse.
const NONSENSE: &str = r#"
import http.server, os, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Content-Length", "8")
        self.end_headers()
        self.wfile.write(b"nonsense")
    do_GET = do_PUT = answer
    def log_message(self, *words): pass
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
with open(sys.argv[1] + ".new", "w") as file: file.write(str(server.server_port))
os.rename(sys.argv[1] + ".new", sys.argv[1])
server.serve_forever()
"#;

#[test]
fn shims_conclude_nothing_from_a_body_that_is_not_json() {
    if have("python3") {
        let mut python = std::process::Command::new("python3");
        python
            .arg("-B")
            .arg(root().join("tests/fixtures/shim_bodies.py"));
        CommandOutput::capture(python.env("PATH", support::path())).expect(0, &[]);
    }
}

#[test]
fn the_shim_answers_whatever_goes_wrong_in_it() {
    if !have("python3") {
        return;
    }
    let folder = support::empty_folder("shims-nonsense");
    fs::write(folder.join("store.py"), NONSENSE).unwrap();
    let shim = root().join("examples/shims/http_shim.py");
    let bin = format!("python3 {} store.py", shim.display());
    let dialect = root().join("examples/dialects/shim.toml");
    let conform = ["conform", "--bin", &bin, "--dialect"];
    let output = CommandOutput::capture(sibcheck(&folder, &conform).arg(dialect));
    let expected = "got no definite response";
    let output = output.expect(1, &[expected, "JSONDecodeError"]);
    assert!(!output.stdout.contains("node failed"), "{}", output.stdout);
}

#[test]
#[ignore = "long; quick: shims::the_shim_finds_what_its_store_loses"]
fn the_shim_before_a_redis_shows_what_it_keeps() {
    if !have("python3") || !have("redis-server") {
        return;
    }
    let dialect = ["--dialect", "examples/dialects/register.toml"];
    let shim = "python3 examples/shims/redis_shim.py";
    let durable = format!("{shim} --appendonly yes --appendfsync always");
    let conform = [&["conform", "--bin", shim], &dialect[..]].concat();
    run_args(root(), &conform).expect(0, &["5 cases run, 5 passed"]);
    let brief =
        "--seed 1 --runs 8 --ops 40 --leave-out all --shrink-for 1s --faults crash --results";
    let brief: Vec<&str> = brief.split(' ').collect();
    let expected = ["ms n1 was ", "; it restarted at "];
    for_each_parallel(&[(shim, 1), (&durable, 0)], |(bin, code)| {
        let results = support::empty_folder(&format!("shims-redis-{code}"));
        let check = [&["check", "--bin", bin], &dialect[..], &brief].concat();
        let output = CommandOutput::capture(sibcheck(root(), &check).arg(results));
        let words = if *code == 1 { &expected[..] } else { &[] };
        output.expect(*code, words);
    });
}
