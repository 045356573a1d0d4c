//! Syncs that copy only what has changed, against a model that keeps whole contents.

use std::{
    fs::{self, File},
    os::unix::fs::{FileExt, MetadataExt},
    time::UNIX_EPOCH,
};

use sibcheck_base::random::{Purpose, Random};

use super::{Disk, Extent};

const LENGTH: u64 = 100_000;

/// A disk with a synced file `log`, which is open.
fn with_log(name: &str) -> (Disk, File) {
    let mut disk = Disk::new(name);
    disk.append("log", &"-".repeat(LENGTH.try_into().unwrap()));
    let file = disk.open("log");
    stamp(&file);
    disk.sync("log");
    (disk, file)
}

fn stamp(file: &File) {
    file.set_modified(UNIX_EPOCH).unwrap();
}

fn write(disk: &mut Disk, offset: u64, text: &str) {
    let file = disk.open("log");
    file.write_all_at(text.as_bytes(), offset).unwrap();
    stamp(&file);
    let range = Some(offset..offset + text.len() as u64);
    disk.storage().record_write(Extent { file, range }, false);
}

/// Syncs the log, and returns the number of bytes that were copied.
fn copied_bytes(disk: &mut Disk) -> u64 {
    let sync = disk.begin_sync("log", None);
    let snapshot = disk.storage().pending_files.last().unwrap();
    let bytes = match &snapshot.ranges {
        Some(ranges) => ranges.iter().map(|range| range.end - range.start).sum(),
        None => fs::metadata(&snapshot.path).unwrap().len(),
    };
    disk.storage().end_sync(sync);
    bytes
}

#[test]
fn a_sync_copies_only_what_was_written() {
    let (mut disk, file) = with_log("copied");
    write(&mut disk, 0, "head");
    write(&mut disk, LENGTH, "tail");
    assert_eq!(copied_bytes(&mut disk), 8);
    assert_eq!(copied_bytes(&mut disk), 0);
    disk.append("log", "unseen");
    stamp(&file);
    assert_eq!(copied_bytes(&mut disk), 6);
    let synced = disk.files();
    write(&mut disk, 2, "lost");
    assert_eq!(disk.lose_power(false), synced);
}

#[test]
fn a_file_that_may_have_changed_unseen_is_copied_whole() {
    for is_mapped in [false, true] {
        let (mut disk, file) = with_log("unseen");
        file.write_all_at(b"unseen", 0).unwrap();
        if is_mapped {
            disk.storage().never_follow(file.metadata().unwrap().ino());
            stamp(&file);
        }
        assert_eq!(copied_bytes(&mut disk), LENGTH);
        assert!(disk.lose_power(false)["log"].starts_with("unseen"));
    }
}

#[test]
fn a_folder_is_listed_again_only_if_a_name_may_have_changed() {
    let (mut disk, _) = with_log("listed");
    let folder = File::open(disk.path("")).unwrap();
    let names_after_sync = |disk: &mut Disk| {
        disk.sync("log");
        disk.storage().durable.names.len()
    };
    stamp(&folder);
    assert_eq!(names_after_sync(&mut disk), 1);
    disk.append("seen", "");
    stamp(&folder);
    assert_eq!(names_after_sync(&mut disk), 1);
    disk.storage().on_name_change();
    assert_eq!(names_after_sync(&mut disk), 2);
    disk.append("unseen", "");
    assert_eq!(names_after_sync(&mut disk), 3);
}

#[test]
fn overlapping_and_failing_syncs_keep_the_content_of_the_latest_that_has_ended() {
    for seed in 0..60 {
        let random = &mut Random::new(seed, Purpose::Faults);
        let (mut disk, file) = with_log("overlapping");
        let mut durable = disk.files();
        let mut pending = Vec::new();
        for step in 0..40 {
            let length = file.metadata().unwrap().len();
            match random.below(8) {
                0 | 1 => write(&mut disk, length, &format!("appended {step}")),
                2 => write(&mut disk, random.below(length + 99), &step.to_string()),
                3 => {
                    disk.truncate("log", length - 2_000 + random.below(4_000));
                    stamp(&file);
                }
                4 | 5 => pending.push((disk.begin_sync("log", None), disk.files())),
                _ if pending.is_empty() => {}
                6 => {
                    let at: usize = random.below(pending.len() as u64).try_into().unwrap();
                    let (sync, content) = pending.drain(..=at).next_back().unwrap();
                    disk.storage().end_sync(sync);
                    durable = content;
                }
                _ => disk.storage().fail_sync(pending.remove(0).0, false),
            }
        }
        assert!(disk.lose_power(false) == durable, "seed {seed}");
    }
}
