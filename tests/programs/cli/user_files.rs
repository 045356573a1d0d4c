//! Tests that sibcheck changes only the files that it or a node has made for a run.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]
#![cfg(target_os = "linux")]

use std::{
    fs,
    os::unix::fs::{MetadataExt, symlink},
    path::{Path, PathBuf},
    process::Stdio,
    thread,
    time::Duration,
};

use sibcheck_base::fault_name::FaultName;
use sibcheck_process::node_folder;

use crate::support::{self, CommandOutput, run_line};

const QUICK: &str =
    "--dialect lin-kv --nodes 1 --leave-out all --seed 1 --ops 20 --runs 2 --shrink-for 0s";

/// A folder with the store at a path, and a folder `user` with a file.
fn guest_project(name: &str, store: &str) -> PathBuf {
    let folder = support::empty_folder(&format!("user-files-{name}"));
    put(
        &folder.join(store),
        include_bytes!("../../fixtures/nodes/guest.py"),
    );
    put(&folder.join("user/notes"), b"the only copy");
    folder
}

fn put(path: &Path, content: &[u8]) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// The names, permissions, times and contents in a folder.
fn snapshot(folder: &Path) -> Vec<(PathBuf, u32, i64, Vec<u8>)> {
    let mut files = Vec::new();
    for (path, metadata) in node_folder::list(folder).unwrap() {
        let content = fs::read(folder.join(&path)).unwrap_or_default();
        files.push((path, metadata.mode(), metadata.mtime_nsec(), content));
    }
    files
}

fn check_quickly(folder: &Path, bin: &str, flags: &str) -> CommandOutput {
    run_line(folder, &format!("check --bin '{bin}' {QUICK} {flags}"))
}

#[test]
fn a_refused_hard_link_is_no_failure_of_the_node() {
    if support::have("python3") && support::has_virtual_time() && sibcheck_process::can_confine() {
        let folder = guest_project("hard-link", "store.py");
        let bin = format!("python3 -S store.py --link={}/user", folder.display());
        check_quickly(&folder, &bin, "--time virtual").expect(2, &["/user/notes, since"]);
    }
}

#[test]
fn no_fault_changes_a_file_that_a_node_has_linked() {
    if !support::have("python3") || !support::has_virtual_time() {
        return;
    }
    let folder = guest_project("links", "store.py");
    let user = folder.join("user");
    let before = snapshot(&user);
    let mut faults = FaultName::ALL.map(FaultName::name).to_vec();
    // The dialect has no request to leave, and there is no old program.
    faults.retain(|fault| !["leave", "upgrade"].contains(fault));
    let of_disks = [
        "power-loss",
        "disk-loss",
        "old-disk",
        "disk-error",
        "corruption",
    ];
    let others: Vec<_> = faults
        .iter()
        .copied()
        .filter(|fault| !of_disks.contains(fault))
        .collect();
    let others = others.join(",");
    support::for_each_parallel(&[&of_disks[..], &[&others]].concat(), |faults| {
        // The store does not replicate, so it is correct only on one node.
        let is_survived = ["power-loss", "disk-error", "corruption"].contains(faults);
        let nodes = if is_survived { 1 } else { 3 };
        let flags = QUICK.replace("--nodes 1", &format!("--nodes {nodes}"));
        for habit in ["link", "move"] {
            let bin = format!("python3 -S store.py --{habit}={}", user.display());
            let line = format!(
                "check --bin '{bin}' {flags} --time virtual --all-faults-at-once --faults {faults} --writable user"
            );
            let output = run_line(&folder, &line);
            assert_eq!(snapshot(&user), before, "{faults}, {habit}");
            assert!(
                matches!(output.code, Some(0 | 1 | 3)),
                "{faults}, {habit}: {output:?}"
            );
            if habit == "link" && is_survived {
                output.expect(0, &[faults]);
            }
        }
    });
}

#[test]
fn nodes_get_copies_of_the_working_directory_without_its_data() {
    if !support::have("python3") {
        return;
    }
    for store in ["store.py", "store/__main__.py"] {
        let folder = guest_project(&format!("copies-{}", store.len()), store);
        put(&folder.join("user/old/log"), b"");
        symlink("user/old", folder.join("data")).unwrap();
        put(&folder.join(".venv/pyvenv.cfg"), b"");
        let large = fs::File::create(folder.join("large")).unwrap();
        large.set_len(1 << 30).unwrap();
        let before = snapshot(&folder.join("user"));
        let files = format!(
            "each node gets its own copy of {}, user; no old data from data",
            store.split('/').next().unwrap()
        );
        check_quickly(&folder, "python3 -S -m store", "--faults none").expect(0, &[&files]);
        assert_eq!(snapshot(&folder.join("user")), before);
    }
}

#[test]
fn old_data_in_the_working_directory_accuses_no_store() {
    if !support::have("python3") {
        return;
    }
    let folder = guest_project("old-data", "store.py");
    let script = r#"for key in $(seq 0 20); do echo '{"src":"c","dest":"n1","body":{"type":"write","msg_id":1,"key":'$key',"value":-7}}'; done | SIBCHECK_DATA_DIR=. python3 store.py"#;
    CommandOutput::capture(&mut support::shell(&folder, script)).expect(0, &["write_ok"]);
    let before = snapshot(&folder.join("data"));
    for bin in ["python3 -S -m store", "python3 -S store.py data"] {
        check_quickly(&folder, bin, "--faults none").expect(0, &["no old data from data"]);
    }
    // A store that cannot start without the file gets it.
    check_quickly(
        &folder,
        "python3 -S store.py --need=data/log",
        "--faults none",
    )
    .expect(1, &["copy of data"]);
    assert_eq!(snapshot(&folder.join("data")), before);
}

#[test]
fn a_package_manager_does_not_run_nodes_in_the_package() {
    if !support::have("python3") {
        return;
    }
    let folder = guest_project("package", "store.py");
    put(&folder.join("package.json"), b"{}");
    let tool = b"while [ ! -e package.json ]; do cd ..; done; exec python3 -S store.py";
    put(&folder.join("tools/npm"), tool);
    check_quickly(&folder, "sh tools/npm start", "--faults none")
        .expect(0, &["copy of package.json"]);
    assert!(!folder.join("data").exists());
}

#[test]
fn corruption_spares_the_copies_of_code() {
    if !support::have("python3") || !support::has_virtual_time() {
        return;
    }
    let folder = guest_project("code", "store.py");
    let flags = "--faults corruption --all-faults-at-once --save-first";
    check_quickly(&folder, "python3 -S -m store", flags).expect(0, &[]);
    let grep = "grep -rh 'was corrupted' sibcheck-results --include=timeline.txt";
    let flips = CommandOutput::capture(&mut support::shell(&folder, grep))
        .expect(0, &[])
        .stdout;
    assert!(
        flips.lines().all(|line| line.contains("of data/log")),
        "{flips}"
    );
}

#[test]
fn packages_are_linked_and_large_files_copied_only_if_a_node_needs_them() {
    if !support::have("python3") {
        return;
    }
    let folder = guest_project("large", "store.py");
    put(&folder.join("node_modules/left-pad"), b"");
    for (name, length) in [("model", 5 << 20), ("huge", 1 << 30)] {
        let file = fs::File::create(folder.join(name)).unwrap();
        file.set_len(length).unwrap();
    }
    let needing = |file: &str| {
        check_quickly(
            &folder,
            &format!("python3 -S store.py --need={file}"),
            "--faults none",
        )
    };
    needing("node_modules/left-pad").expect(0, &["copy of store.py, user; a link to node_modules"]);
    needing("model").expect(0, &["copy of model, store.py, user"]);
    needing("huge").expect(4, &["too large to be copied", "huge", "absolute path"]);
}

#[test]
fn an_ordinary_user_checks_a_node_with_a_read_only_folder() {
    if !support::have("python3") || !support::has_virtual_time() {
        return;
    }
    let folder = guest_project("sealed", "store.py");
    let as_user = if rustix::process::geteuid().is_root() {
        "setpriv --bounding-set=-dac_override,-dac_read_search,-fowner"
    } else {
        ""
    };
    let script = format!(
        "{as_user} sibcheck check --bin 'python3 -S store.py --seal' {QUICK} --faults power-loss,corruption"
    );
    CommandOutput::capture(&mut support::shell(&folder, &script)).expect(0, &["power-loss"]);
    assert!(!folder.join("sibcheck-results").exists());
}

#[test]
fn a_later_check_removes_the_folder_of_a_killed_one() {
    let folder = support::empty_folder("user-files-killed");
    let results = folder.join("sibcheck-results");
    let folders = || support::results_in(&results).map_or(0, Iterator::count);
    let arguments = ["check", "--bin", "sleep 60", "--dialect", "echo"];
    let mut command = support::sibcheck(&folder, &arguments);
    let mut first = command.stderr(Stdio::null()).spawn().unwrap();
    let is_locked = || {
        let listing = node_folder::list(&results).unwrap();
        listing.keys().any(|path| path.ends_with(".sibcheck-lock"))
    };
    while !is_locked() {
        assert_eq!(first.try_wait().unwrap(), None);
        thread::sleep(Duration::from_millis(5));
    }
    first.kill().unwrap();
    first.wait().unwrap();
    assert_eq!(folders(), 1);
    // A process that it was starting may hold the lock for a moment.
    for _ in 0..100 {
        if is_locked() {
            run_line(&folder, "check --bin false --dialect echo --shrink-for 0s").expect(4, &[]);
        }
    }
    assert!(!is_locked());
}

#[test]
fn a_report_replaces_no_input() {
    let folder = support::empty_folder("user-files-output");
    let history = b"{:process 0 :type :invoke :f :read :value nil}\n{:process 0 :type :ok :f :read :value nil}\n";
    put(&folder.join("run/history.edn"), history);
    put(&folder.join("plans/a.json"), b"{}");
    put(&folder.join("store.py"), b"");
    symlink("run/history.edn", folder.join("latest")).unwrap();
    let before = snapshot(&folder);
    for line in [
        "verify run/history.edn --output run/history.edn",
        "verify run/history.edn --output=latest",
        "verify run --output run/history.edn",
        "verify latest --format json --output latest --no-such-flag",
        "verify - --output latest <latest",
        "replay plans --output plans/a.json",
        "merge plans/a.json --output ./plans/a.json",
        "check --bin 'python3 store.py' --output store.py",
    ] {
        CommandOutput::capture(&mut support::shell(&folder, &format!("sibcheck {line}")))
            .expect(2, &["would replace"]);
        assert_eq!(snapshot(&folder), before, "{line}");
    }
    for _ in 0..2 {
        run_line(&folder, "verify run --output run/report.txt").expect(3, &["report written"]);
    }
}

#[test]
fn a_report_keeps_what_an_open_file_has_and_the_mode_of_a_replaced_one() {
    let folder = support::empty_folder("user-files-streams");
    let script = "check() { sibcheck check --store dotted --seed 1 --runs 20 --output \"$1\"; }
        echo earlier | tee appended third >private; chmod 600 private
        check /dev/stdout >>appended
        check /dev/fd/3 3>>third
        { echo earlier; check /dev/stdout; echo later; } >shared
        check private; stat -c %a private";
    support::run_script(&folder, script).expect(0, &["600"]);
    let text = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    for name in ["appended", "third", "shared"] {
        assert!(
            text(name).starts_with("earlier\ndotted: VALID"),
            "{}",
            text(name)
        );
    }
    assert!(text("shared").ends_with("\nlater\n"));
}
