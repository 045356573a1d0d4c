//! Tests `sibcheck demo` with the real binary: the script, sessions, saved plans, and a terminal.

#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::Path,
    process::{Command, Output, Stdio},
};

use sibcheck_base::outside;
use sibcheck_demo::RAFT_COMMANDS;

use sibcheck_stores::Store;

use crate::support::{code, empty_folder, root, search, stderr, stdout};

/// The stores that have a demo.
const STORES: [&str; 2] = ["dynamo", "raft"];

fn demo(folder: &Path, arguments: &[&str], input: &[u8]) -> Output {
    fs::write(folder.join("input"), input).unwrap();
    Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .arg("demo")
        .args(arguments)
        .current_dir(folder)
        .env_remove("NO_COLOR")
        .env("COLUMNS", "80")
        .stdin(fs::File::open(folder.join("input")).unwrap())
        .output()
        .unwrap()
}

/// The output of a session and its exit code. Nothing may be written to stderr.
fn session(name: &str, arguments: &[&str], commands: &str) -> (String, i32) {
    let arguments = [&["--interactive"], arguments].concat();
    let output = demo(
        &empty_folder(&format!("demo-{name}")),
        &arguments,
        commands.as_bytes(),
    );
    assert_eq!(stderr(&output), "");
    (stdout(&output), code(&output))
}

#[test]
fn the_script_is_the_same_each_time_and_ends_with_a_verdict() {
    let folder = empty_folder("demo-script");
    let first = demo(&folder, &[], b"");
    assert_eq!((code(&first), stderr(&first).as_str()), (0, ""));
    let text = stdout(&first);
    assert!(text.contains("VALID (claim quorum)"), "{text}");
    assert!(!text.contains('\u{1b}'), "no colours into a pipe");
    assert_eq!(demo(&folder, &[], b"").stdout, first.stdout);
    assert_ne!(demo(&folder, &["--seed", "2"], b"").stdout, first.stdout);
    let bug = demo(&folder, &["--store", "faulty:sloppy-quorum-strict"], b"");
    assert_eq!(code(&bug), 1);
    assert!(
        stdout(&bug).contains("VIOLATED (claim "),
        "{}",
        stdout(&bug)
    );
}

#[test]
fn every_planted_bug_of_a_store_with_a_demo_can_be_played() {
    let has_demo = |store: &Store| store.has_cluster_state() && !store.takes_transactions();
    for store in Store::all()
        .filter(|store| store.bug().is_some())
        .filter(has_demo)
    {
        let write = if store.has_registers() {
            "write"
        } else {
            "put"
        };
        let commands = format!("step 1000\n{write} cart milk\n");
        let (text, code) = session("bugs", &["--store", &store.to_string()], &commands);
        assert_eq!(code, 0, "{store}: {text}");
    }
}

#[test]
fn the_script_fits_narrow_terminals() {
    for (columns, store) in search::sample(3, [40, 60, 80])
        .into_iter()
        .flat_map(|columns| STORES.map(|store| (columns, store)))
    {
        let output = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
            .args(["demo", "--store", store])
            .env("COLUMNS", columns.to_string())
            .output()
            .unwrap();
        for line in stdout(&output).lines() {
            // Commands are not wrapped.
            let whole = line.starts_with("> ") || line.contains("  sibcheck ");
            assert!(whole || line.chars().count() <= columns, "{line}");
        }
    }
}

#[test]
fn a_reader_that_goes_away_is_no_fault() {
    let mut child = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .arg("demo")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!((code(&output), stderr(&output).as_str()), (0, ""));
}

/// Saves a session as a plan, and replays that.
#[track_caller]
fn saved_and_replayed(store: &str, commands: &str) {
    let folder = empty_folder(&format!("demo-saved-{store}"));
    let commands = format!("{commands}\nsave plan.json\n");
    let arguments = ["--interactive", "--store", store];
    let output = demo(&folder, &arguments, commands.as_bytes());
    assert_eq!(code(&output), 0, "{}", stdout(&output));
    assert!(
        stdout(&output).contains("run it again: sibcheck replay plan.json"),
        "{}",
        stdout(&output)
    );
    let replay = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .args(["replay", "plan.json"])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert_eq!(code(&replay), 0, "{}", stderr(&replay));
    assert!(
        stdout(&replay).starts_with("ok    plan"),
        "{}",
        stdout(&replay)
    );
    let plan = fs::read_to_string(folder.join("plan.json")).unwrap();
    assert!(plan.contains("c1 is alice, c2 is bob"), "{plan}");
}

#[test]
fn what_was_played_is_saved_and_replayed() {
    let dynamo = "put k a\nput k b as bob\nkill n1\nget k as carol\nstep 100";
    saved_and_replayed("dynamo", dynamo);
    let raft = "step 300\nwrite k a\ncas k a b as bob nowait\npause n1\nread k as carol\nstep 100";
    saved_and_replayed("raft", raft);
}

/// A planted bug that can be found by hand: the owner that missed a write gets it under another
/// dot, too.
#[test]
fn a_planted_bug_can_be_found_by_hand() {
    let commands = "kill n1\nput cart milk via n3\nput cart tea via n3\nrestart n1\nstep 100\n\
                    get cart\nput cart coffee\nget cart\njudge\n";
    let bug = ["--store", "faulty:hint-written-anew"];
    let (text, code) = session("bug", &bug, commands);
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("no duplicate sibling (key cart)"), "{text}");
    let (text, code) = session("no-bug", &["--store", "dynamo:1-1-1-sloppy"], commands);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_wrong_command_is_reported_and_loses_nothing() {
    let right = "put k a\nget k\nsiblings k\n";
    let wrong = "put k a\nput k\nkill n6\nrestart n1\nheal\n\n# nothing\nget k\nsave /\nsiblings k";
    let (message, code) = session("right", &[], right);
    assert_eq!(code, 0);
    let (with_wrong, code) = session("wrong", &[], wrong);
    assert_eq!(code, 2);
    assert_eq!(with_wrong.matches("  error: ").count(), 5, "{with_wrong}");
    for line in message.lines().skip(1) {
        assert!(with_wrong.contains(line), "{line}\n{with_wrong}");
    }
    // Without any request there is no plan.
    let (text, code) = session("nothing", &[], "judge\nsave plan.json\n");
    assert_eq!(code, 2);
    assert_eq!(
        text.matches("read or write something first").count(),
        2,
        "{text}"
    );
    for (arguments, message) in [
        (["--store", "dotted"], "neither a ring nor a leader"),
        (["--nodes", "1"], "--nodes 2 or more"),
    ] {
        let output = demo(&empty_folder("demo-refused"), &arguments, b"");
        assert_eq!(self::code(&output), 2);
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
    }
}

#[test]
fn nothing_from_outside_acts() {
    let acts = "\u{1b}[2J\u{7}\u{9b}31m\u{202e}\u{200b}";
    let commands = format!(
        "put {acts} {acts} as {acts}\nget {acts}\nsiblings {acts}\nring {acts}\nas {acts}\n{acts}\n\
         kill {acts}\nsave {acts}/x\nstep {acts}\nresolve {acts} b\njudge\n"
    );
    let (text, code) = session("acts", &[], &commands);
    assert_eq!(code, 2);
    let acting = text.chars().find(|c| *c != '\n' && outside::acts(*c));
    assert_eq!(acting, None, "{text:?}");
    let output = demo(
        &empty_folder("demo-bytes"),
        &["--interactive"],
        b"put k \xff\nput k v\n",
    );
    assert_eq!(self::code(&output), 2);
    let transcript = stdout(&output);
    assert!(
        transcript.contains("not UTF-8") && transcript.contains("put v"),
        "{transcript}"
    );
}

/// A stale read by hand, of a store whose leaders do not make sure that they still lead.
#[test]
fn a_stale_read_can_be_found_by_hand() {
    // Without the names of the leaders, all nodes are asked. Each of them is cut off and stands still for a while.
    let cut_off = |node: u32| {
        let other = node % 5 + 1;
        format!(
            "partition n{node}\npause n{node}\nstep 500\nwrite cart v{node} via n{other}\nresume n{node}\n\
             read cart via n{node} as bob\nheal\nstep 500\n"
        )
    };
    let commands: String = (1..=5).map(cut_off).collect();
    let commands = format!("step 500\nwrite cart milk\n{commands}check\n");
    let (text, code) = session("stale", &["--store", "faulty:stale-leader"], &commands);
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("VIOLATED (claim linearizable)"), "{text}");
    let (text, code) = session("not-stale", &["--store", "raft"], &commands);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn nothing_from_outside_acts_in_the_demo_of_raft() {
    let acts = "\u{1b}[2J\u{7}\u{9b}31m\u{202e}\u{200b}";
    let commands = format!(
        "step 300\nwrite {acts} {acts} as {acts}\nread {acts}\ncas {acts} {acts} b as {acts} nowait\n\
         read {acts} as {acts}\nstep 50\nnodes {acts}\nlog\nhistory\nas {acts}\n{acts}\nkill {acts}\n\
         save {acts}/x\nlog {acts}\nfill k {acts}\njudge\n"
    );
    let (text, code) = session("raft-acts", &["--store", "raft"], &commands);
    assert_eq!(code, 2);
    let acting = text.chars().find(|c| *c != '\n' && outside::acts(*c));
    assert_eq!(acting, None, "{text:?}");
}

#[test]
fn the_page_of_the_raft_store_describes_each_command() {
    let page = root().join("docs/stores/demo.md");
    let page = fs::read_to_string(page).unwrap();
    for command in RAFT_COMMANDS {
        assert!(
            page.contains(&format!("`{command}")),
            "{command} is not described"
        );
    }
}

/// Types commands at a terminal and prints the screen's output.
const TYPIST: &str = r#"
import fcntl, os, pty, select, struct, sys, termios, time
pid, terminal = pty.fork()
if pid == 0:
    os.environ["TERM"] = "xterm"
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 100, 0, 0))
    os.execv(sys.argv[1], [sys.argv[1], "demo", "--interactive"])
seen = b""
def until(word):
    global seen
    end = time.monotonic() + 20
    while word not in seen and time.monotonic() < end:
        if select.select([terminal], [], [], 0.1)[0]:
            try:
                seen += os.read(terminal, 4096)
            except OSError:
                break
    before, found, seen = seen.partition(word)
    sys.stdout.buffer.write(before + found)
    assert found, word
until(b"alice> ")
os.write(terminal, b"put cart mi")
os.write(terminal, b"\x03")
until(b"Ctrl-D ends it")
until(b"alice> ")
os.write(terminal, b"put cart milk\r")
until(b"dot (n")
until(b"alice> ")
os.write(terminal, b"sib\tca\t\r")
until(b"cart on each node")
until(b"alice> ")
os.write(terminal, b"\x1b[A\x1b[A\r")
until(b"in place of {n")
until(b"alice> ")
os.write(terminal, b"nonsense\r")
until(b"there is no command nonsense")
until(b"alice> ")
os.write(terminal, b"\x04")
print("\nexit code", os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
"#;

#[test]
fn a_prompt_has_history_and_completion_and_ends_with_the_input() {
    let python = Command::new("python3")
        .args(["-c", TYPIST, env!("CARGO_BIN_EXE_sibcheck")])
        .output();
    // Without Python the test is skipped.
    let Ok(output) = python else {
        return;
    };
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}\n{}", stderr(&output));
    assert!(text.ends_with("\nexit code 0\n"), "{text}");
}
