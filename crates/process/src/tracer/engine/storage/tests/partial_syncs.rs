//! Syncs that cover only a range, or fail.

use std::{
    fs::{File, OpenOptions},
    os::unix::fs::{FileExt, MetadataExt},
};

use super::{Disk, Extent, file_map};

impl Disk {
    pub(super) fn open(&self, name: &str) -> File {
        let options = OpenOptions::new().read(true).write(true).clone();
        options.open(self.path(name)).unwrap()
    }

    pub(super) fn truncate(&mut self, name: &str, length: u64) {
        let file = self.open(name);
        file.set_len(length).unwrap();
        self.storage()
            .on_truncate(file.metadata().unwrap().ino(), length);
    }

    fn write_synchronously(&mut self, name: &str, offset: u64, text: &str) {
        let file = self.open(name);
        file.write_all_at(text.as_bytes(), offset).unwrap();
        let range = Some(offset..offset + text.len() as u64);
        self.storage().record_write(Extent { file, range }, true);
    }
}

#[test]
fn a_synchronous_write_covers_only_its_range() {
    let mut disk = Disk::new("range");
    disk.append("store", "h-aa");
    disk.sync("store");
    disk.open("store").write_all_at(b"bbcc", 2).unwrap();
    disk.write_synchronously("store", 0, "H");
    assert_eq!(disk.lose_power(false), file_map(&[("store", "H-aa")]));
}

#[test]
fn the_sync_of_a_range_covers_the_lengths_that_were_set() {
    let mut disk = Disk::new("lengths");
    disk.append("log", "abcd");
    disk.sync("log");
    disk.truncate("log", 0);
    disk.truncate("log", 3);
    disk.write_synchronously("log", 0, "x");
    assert_eq!(disk.lose_power(false), file_map(&[("log", "x\0\0")]));
}

#[test]
fn later_syncs_leave_out_the_pages_of_a_failed_one_until_they_are_written() {
    for (rewrite, expected) in [("", "a\0"), ("by a call", "ab"), ("unseen", "ac")] {
        let mut disk = Disk::new("failed");
        disk.append("log", "a");
        disk.sync("log");
        disk.append("log", "b");
        let failed = disk.begin_sync("log", None);
        disk.storage().fail_sync(failed, true);
        let file = disk.open("log");
        match rewrite {
            "by a call" => disk.storage().record_write(file.into(), false),
            "unseen" => file.write_all_at(b"c", 1).unwrap(),
            _ => {}
        }
        let next = disk.begin_sync("log", None);
        disk.storage().end_sync(next);
        assert_eq!(disk.lose_power(false), file_map(&[("log", expected)]));
    }
}
