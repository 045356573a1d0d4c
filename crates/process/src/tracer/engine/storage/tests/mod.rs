//! Tests against expected states of a folder, and against a naive model.

mod dirty_ranges;
mod partial_syncs;

use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions},
    io::Write,
    os::unix::fs::symlink,
    path::PathBuf,
};

use sibcheck_base::random::{Purpose, Random};

use super::{Extent, Storage, SyncId};

/// A folder with its own storage.
struct Disk {
    folder: PathBuf,
    storage: Option<Storage>,
}

impl Disk {
    fn new(name: &str) -> Self {
        let name = format!("sibcheck-storage-{name}-{}", std::process::id());
        let folder = std::env::temp_dir().join(name);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(folder.join("data")).unwrap();
        let mut disk = Self {
            folder,
            storage: None,
        };
        disk.start();
        disk
    }

    fn start(&mut self) {
        self.storage = None;
        let storage = Storage::begin(&self.path(""), self.folder.join("copies"));
        self.storage = Some(storage.unwrap());
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join("data").join(name)
    }

    fn storage(&mut self) -> &mut Storage {
        self.storage.as_mut().unwrap()
    }

    fn append(&self, name: &str, text: &str) {
        let options = OpenOptions::new().append(true).create(true).clone();
        let mut file = options.open(self.path(name)).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    fn sync(&mut self, name: &str) {
        let file = File::open(self.path(name)).unwrap();
        self.storage().record_write(file.into(), true);
        assert_eq!(self.storage().unknown(), None);
    }

    fn begin_sync(&mut self, name: &str, range: Option<std::ops::Range<u64>>) -> SyncId {
        let file = File::open(self.path(name)).unwrap();
        self.storage().begin_sync([Extent { file, range }])
    }

    /// Simulates a power loss and a restart; returns the files found then.
    fn lose_power(&mut self, keeps_names: bool) -> BTreeMap<String, String> {
        self.storage().lose_power(keeps_names).unwrap();
        let files = self.files();
        self.start();
        files
    }

    /// Returns the text of each file, by path.
    fn files(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::new();
        let mut pending = vec![self.path("")];
        while let Some(folder) = pending.pop() {
            for entry in fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    pending.push(path.clone());
                }
                let name = path.strip_prefix(self.path("")).unwrap();
                let text = fs::read_to_string(&path).unwrap_or_else(|_| "a folder".to_owned());
                files.insert(name.to_string_lossy().into_owned(), text);
            }
        }
        files
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.storage = None;
        let _ = fs::remove_dir_all(&self.folder);
    }
}

fn file_map(texts: &[(&str, &str)]) -> BTreeMap<String, String> {
    let texts = texts.iter();
    texts
        .map(|(name, text)| ((*name).to_owned(), (*text).to_owned()))
        .collect()
}

#[test]
fn a_file_reverts_to_its_last_synced_content() {
    for keeps_names in [false, true] {
        let mut disk = Disk::new(&format!("content-{keeps_names}"));
        disk.append("log", "one ");
        disk.sync("log");
        disk.append("log", "two ");
        disk.append("new", "never synced");
        let remaining = disk.lose_power(keeps_names);
        let log = ("log", "one ");
        if keeps_names {
            assert_eq!(remaining, file_map(&[log, ("new", "")]));
        } else {
            assert_eq!(remaining, file_map(&[log]));
        }
    }
}

#[test]
fn an_unsynced_replacement_is_empty_or_its_rename_is_lost() {
    for (synced, keeps_names, remaining) in [
        (false, false, "old"),
        (false, true, ""),
        (true, false, "old"),
        (true, true, "new"),
    ] {
        let mut disk = Disk::new(&format!("replaced-{synced}-{keeps_names}"));
        disk.append("all", "old");
        disk.sync("all");
        disk.append("all.new", "new");
        if synced {
            disk.sync("all.new");
        }
        disk.rename("all.new", "all");
        let found = disk.lose_power(keeps_names);
        assert_eq!(found["all"], remaining, "{synced} {keeps_names}");
        // The sync of the new file made its first name durable.
        let first_name = found.contains_key("all.new");
        assert_eq!(first_name, synced && !keeps_names);
    }
}

#[test]
fn a_sync_of_the_folder_makes_names_durable() {
    let mut disk = Disk::new("names");
    disk.append("all", "old");
    disk.sync("all");
    disk.append("all.new", "new");
    disk.sync("all.new");
    disk.rename("all.new", "all");
    disk.sync("");
    assert_eq!(disk.lose_power(false), file_map(&[("all", "new")]));
    // The removed file comes back, without the unsynced write to it.
    disk.append("all", " newer");
    fs::remove_file(disk.path("all")).unwrap();
    assert_eq!(disk.lose_power(false), file_map(&[("all", "new")]));
    fs::remove_file(disk.path("all")).unwrap();
    disk.sync("");
    assert_eq!(disk.lose_power(false), file_map(&[]));
}

#[test]
fn folders_and_links_are_names_too() {
    let mut disk = Disk::new("folders");
    fs::create_dir(disk.path("a")).unwrap();
    disk.append("a/x", "x");
    fs::hard_link(disk.path("a/x"), disk.path("y")).unwrap();
    symlink("y", disk.path("z")).unwrap();
    disk.sync("a/x");
    let synced = disk.files();
    assert_eq!(synced.len(), 4);
    fs::remove_file(disk.path("z")).unwrap();
    fs::remove_dir_all(disk.path("a")).unwrap();
    disk.append("a", "a file now");
    disk.append("y", " and more");
    assert_eq!(disk.lose_power(false), synced);
    // Both names still refer to the same file.
    disk.append("y", "!");
    assert_eq!(disk.files()["a/x"], "x!");
}

#[test]
fn a_reused_inode_number_is_a_different_file() {
    let mut disk = Disk::new("numbers");
    for round in 0..20 {
        disk.append("old", "old");
        disk.sync("old");
        fs::remove_file(disk.path("old")).unwrap();
        disk.append("new", &format!("new {round}"));
        let remaining = disk.lose_power(true);
        assert_eq!(remaining, file_map(&[("new", "")]));
        fs::remove_file(disk.path("new")).unwrap();
    }
}

#[test]
fn a_file_synced_before_it_is_linked_keeps_its_content() {
    use rustix::fs::{AtFlags, CWD, Mode, OFlags, linkat, open};
    use std::os::fd::AsRawFd;
    let mut disk = Disk::new("nameless");
    let flags = OFlags::TMPFILE | OFlags::RDWR;
    let Ok(file) = open(disk.path(""), flags, Mode::from_raw_mode(0o600)) else {
        crate::skip::skip("a file system with O_TMPFILE");
        return;
    };
    let mut file = File::from(file);
    file.write_all(b"text").unwrap();
    let source = format!("/proc/self/fd/{}", file.as_raw_fd());
    disk.storage()
        .record_write(File::open(&source).unwrap().into(), true);
    // A sync of another file does not drop its snapshot.
    disk.append("other", "");
    disk.sync("other");
    let name = disk.path("named");
    linkat(CWD, source, CWD, name, AtFlags::SYMLINK_FOLLOW).unwrap();
    disk.sync("");
    let remaining = disk.lose_power(false);
    assert_eq!(remaining, file_map(&[("named", "text"), ("other", "")]));
}

#[test]
fn large_sparse_files_stay_sparse() {
    use std::os::unix::fs::FileExt;
    let mut disk = Disk::new("holes");
    let options = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .clone();
    let file = options.open(disk.path("large")).unwrap();
    let length = 1 << 30;
    file.set_len(length).unwrap();
    for offset in [0, 5 << 20, length - 3] {
        file.write_all_at(b"abc", offset).unwrap();
    }
    disk.sync("large");
    file.write_all_at(b"xyz", 5 << 20).unwrap();
    file.set_len(10).unwrap();
    disk.storage().lose_power(true).unwrap();
    let mut read = [0; 3];
    for offset in [0, 5 << 20, length - 3] {
        file.read_exact_at(&mut read, offset).unwrap();
        assert_eq!(&read, b"abc", "{offset}");
    }
    let used = std::os::unix::fs::MetadataExt::blocks(&file.metadata().unwrap()) * 512;
    assert!(used < 16 << 20, "{used}");
}

#[test]
fn nothing_is_lost_if_the_state_is_unknown() {
    let mut disk = Disk::new("unknown");
    disk.append("log", "one");
    disk.storage().mark_unknown("a test".to_owned());
    assert_eq!(disk.storage().lose_power(false).unwrap(), None);
    assert_eq!(disk.files(), file_map(&[("log", "one")]));
}

#[test]
fn reverted_files_are_counted() {
    let mut disk = Disk::new("counted");
    disk.append("log", "one");
    disk.append("other", "one");
    disk.sync("log");
    disk.sync("other");
    assert_eq!(disk.storage().lose_power(false).unwrap(), Some(0));
    disk.start();
    disk.append("log", "two");
    disk.append("new", "");
    assert_eq!(disk.storage().lose_power(false).unwrap(), Some(2));
}

#[test]
fn each_reverted_file_is_described() {
    let mut disk = Disk::new("described");
    for name in ["edited", "removed", "replaced"] {
        disk.append(name, "one");
        disk.sync(name);
    }
    fs::write(disk.path("edited"), "ore++").unwrap();
    fs::remove_file(disk.path("removed")).unwrap();
    disk.append("new", "1");
    disk.append("temporary", "three");
    disk.rename("temporary", "replaced");
    disk.storage().lose_power(false).unwrap();
    let changes: Vec<_> = disk
        .storage()
        .reverted
        .values()
        .map(ToString::to_string)
        .collect();
    assert_eq!(
        changes,
        [
            "lost 3 bytes of unsynced writes (length 5, now 3)",
            "vanished with 1 byte, since its name was not synced",
            "reappeared with 3 bytes, since its removal was not synced",
            "is the earlier file again, with 3 bytes instead of 5"
        ]
    );
}

/// A model of a folder that follows the definition; inode numbers are never reused.
#[derive(Clone, Default)]
struct FolderModel {
    names: BTreeMap<String, usize>,
    texts: Vec<String>,
    synced_names: BTreeMap<String, usize>,
    synced_texts: BTreeMap<usize, String>,
}

impl FolderModel {
    fn sync_names(&mut self) {
        self.synced_names = self.names.clone();
    }

    fn after_power_loss(&self, keeps_names: bool) -> BTreeMap<String, String> {
        let names = if keeps_names {
            &self.names
        } else {
            &self.synced_names
        };
        let text = |file| self.synced_texts.get(file).cloned().unwrap_or_default();
        names
            .iter()
            .map(|(name, file)| (name.clone(), text(file)))
            .collect()
    }
}

/// Applies a random action to both the folder and the model.
fn apply_random_action(disk: &mut Disk, model: &mut FolderModel, random: &mut Random) {
    let mut below = |bound| random.below(bound);
    let name = format!("f{}", below(4));
    let other = format!("f{}", below(4));
    let action = below(9);
    let text = below(1_000).to_string();
    let Some(&file) = model.names.get(&name) else {
        disk.append(&name, &text);
        model.names.insert(name, model.texts.len());
        return model.texts.push(text);
    };
    match action {
        0..=2 => {
            disk.append(&name, &text);
            model.texts[file] += &text;
        }
        3 => {
            OpenOptions::new()
                .write(true)
                .truncate(true)
                .open(disk.path(&name))
                .unwrap();
            model.texts[file].clear();
        }
        4 => {
            disk.rename(&name, &other);
            // Renaming one name of a file to another of the same file does nothing.
            if model.names.get(&other) != Some(&file) {
                model.names.remove(&name);
                model.names.insert(other, file);
            }
        }
        5 => {
            fs::remove_file(disk.path(&name)).unwrap();
            model.names.remove(&name);
        }
        6 if !model.names.contains_key(&other) => {
            fs::hard_link(disk.path(&name), disk.path(&other)).unwrap();
            model.names.insert(other, file);
        }
        6 => {
            disk.sync("");
            model.sync_names();
        }
        _ => {
            disk.sync(&name);
            model.synced_texts.insert(file, model.texts[file].clone());
            model.sync_names();
        }
    }
}

#[test]
fn storage_agrees_with_the_model() {
    let mut lost = 0;
    for seed in 0..60 {
        let mut random = Random::new(seed, Purpose::Operations);
        let mut disk = Disk::new("model");
        let mut model = FolderModel::default();
        for _ in 0..4 {
            for _ in 0..random.below(25) {
                apply_random_action(&mut disk, &mut model, &mut random);
            }
            let keeps_names = random.below(100) >= 50;
            let expected = model.after_power_loss(keeps_names);
            lost += u32::from(expected != disk.files());
            assert_eq!(disk.lose_power(keeps_names), expected, "seed {seed}");
            // The next start begins with the files that are there. Names of the same file still
            // share it.
            if !keeps_names {
                model.names = model.synced_names.clone();
            }
            for (name, file) in &model.names {
                model.texts[*file].clone_from(&expected[name]);
            }
            let texts = model.names.values();
            let texts = texts.map(|file| (*file, model.texts[*file].clone()));
            model.synced_texts = texts.collect();
            model.sync_names();
        }
    }
    assert!(lost > 100, "{lost}");
}

#[test]
fn a_sync_covers_what_preceded_it_once_it_has_ended() {
    for (ends, content, has_later_name) in [
        (&[][..], "a", false),
        (&[0], "ab", false),
        (&[0, 1], "ab\0d", true),
        (&[1, 0], "ab\0d", true),
    ] {
        let mut disk = Disk::new("overlap");
        disk.append("log", "a");
        disk.sync("log");
        disk.append("log", "b");
        let whole = disk.begin_sync("log", None);
        disk.append("log", "cd");
        disk.append("later", "");
        let part = disk.begin_sync("log", Some(3..9));
        disk.append("log", "e");
        for end in ends {
            disk.storage().end_sync([whole, part][*end]);
        }
        let files = disk.lose_power(false);
        assert_eq!(
            (&*files["log"], files.contains_key("later")),
            (content, has_later_name),
            "{ends:?}"
        );
    }
}

#[test]
fn a_new_folder_is_lost_with_its_socket() {
    let mut disk = Disk::new("socket");
    fs::create_dir(disk.path("run")).unwrap();
    std::os::unix::net::UnixListener::bind(disk.path("run/s")).unwrap();
    disk.lose_power(false);
    assert!(!disk.path("run").exists());
}

#[test]
fn unsynced_content_survives_up_to_a_sector() {
    use std::{collections::BTreeSet, os::unix::fs::FileExt};
    let (mut appended, mut overwritten) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..80 {
        let mut disk = Disk::new("torn");
        disk.append("log", &"s".repeat(600));
        disk.append("pages", &"s".repeat(3_000));
        disk.start();
        disk.storage().tear_seed = Some(seed);
        disk.append("log", &"u".repeat(1_000));
        let pages = OpenOptions::new().write(true).open(disk.path("pages"));
        pages.unwrap().write_all_at(&[b'u'; 1_000], 600).unwrap();
        let keeps_names = seed % 8 > 0;
        let files = disk.lose_power(keeps_names);
        let [log, pages] = ["log", "pages"].map(|name| files[name].matches('u').count());
        assert_eq!(files["log"], "s".repeat(600) + &"u".repeat(log));
        assert_eq!(
            files["pages"],
            "s".repeat(600) + &"u".repeat(pages) + &"s".repeat(2_400 - pages)
        );
        assert!(keeps_names || log + pages == 0);
        appended.insert(600 + log);
        overwritten.insert(600 + pages);
    }
    assert_eq!(appended, [600, 1_024, 1_536, 1_600].into());
    assert_eq!(overwritten, appended);
}

#[test]
fn a_truncated_file_is_old_or_empty_or_a_new_prefix() {
    use std::{collections::BTreeSet, os::unix::fs::MetadataExt};
    let mut found = BTreeSet::new();
    for seed in 0..80 {
        let mut disk = Disk::new("truncated");
        disk.append("log", &"s".repeat(3_000));
        // The sync began before the truncation, and so does not cover it.
        let sync = disk.begin_sync("log", None);
        let file = File::create(disk.path("log")).unwrap();
        disk.storage()
            .on_truncate(file.metadata().unwrap().ino(), 0);
        disk.storage().end_sync(sync);
        disk.append("log", &"u".repeat(1_000));
        disk.storage().tear_seed = Some(seed);
        found.insert(disk.lose_power(true)["log"].clone());
    }
    let states = [("s", 3_000), ("u", 0), ("u", 512), ("u", 1_000)];
    assert_eq!(found, states.map(|(byte, count)| byte.repeat(count)).into());
}

#[test]
fn reverted_files_get_their_durable_times() {
    use std::time::{Duration, UNIX_EPOCH};
    let mut disk = Disk::new("times");
    let time = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
    let names = [("changed", 1), ("removed", 2), ("unsynced", 3), ("", 4)];
    for (name, seconds) in names {
        if !name.is_empty() {
            disk.append(name, "old");
        }
        File::open(disk.path(name))
            .unwrap()
            .set_modified(time(seconds))
            .unwrap();
    }
    disk.sync("changed");
    disk.sync("removed");
    disk.append("changed", "new");
    fs::remove_file(disk.path("removed")).unwrap();
    fs::remove_file(disk.path("unsynced")).unwrap();
    disk.lose_power(false);
    for (name, seconds) in names {
        let modified = fs::metadata(disk.path(name)).unwrap().modified().unwrap();
        assert_eq!(modified, time(seconds), "{name}");
    }
}
