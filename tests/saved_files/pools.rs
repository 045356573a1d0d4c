//! A plan pool is found under the name that an earlier release gave it.

use std::fs;

use crate::support::{empty_folder, run_words};

#[test]
fn a_pool_that_is_named_by_its_planted_bug_is_found() {
    let folder = empty_folder("pool-of-a-bug");
    fs::create_dir_all(folder.join("pool/faulty-last-writer-wins-72567d35")).unwrap();
    let fuzz =
        "fuzz --store faulty:last-writer-wins --seed 1 --runs 1 --shrink-for 0s --corpus pool";
    run_words(&folder, fuzz).expect(1, &[]);
    assert_eq!(fs::read_dir(folder.join("pool")).unwrap().count(), 1);
}
