//! What the calls of a program return around an error of its disk. `disk_errors.py` has the assertions.

use sibcheck_base::disk_error::DiskError;
use sibcheck_process::PlannedError;

use super::*;

/// Runs a function of `disk_errors.py`, and arms this error at each of its sleeps.
fn holds(function: &str, error: DiskError) {
    if !have("python3") {
        return;
    }
    let argv = ["python3", "-S", &file("disk_errors.py"), function];
    let mut traced = TracedProgram::start(&format!("disk-{function}"), &argv, 1);
    while traced.process.settle(&mut traced.out).is_ok() {
        // The disk is full for no time at all, and must still refuse a call.
        traced.process.set_disk_error(Some(PlannedError {
            error,
            nth: 1,
            duration: 0,
        }));
        if traced.fire_next_timer().is_err() {
            break;
        }
    }
    let stderr = fs::read_to_string(traced.folder.join("stderr")).unwrap();
    assert_eq!(traced.take_lines(), ["done"], "{stderr}");
}

#[test]
fn a_short_write_takes_half_of_its_first_buffer_once() {
    holds("short_writes", DiskError::ShortWrite);
}

#[test]
fn a_full_disk_takes_a_part_of_a_write_and_then_fails() {
    holds("full_disk", DiskError::NoSpace);
}

#[test]
fn a_full_disk_cuts_an_overwrite_only_between_pages() {
    holds("full_disk_in_place", DiskError::NoSpace);
}

#[test]
fn a_failed_synchronous_write_has_changed_the_file_but_not_its_position() {
    holds("synchronous_writes", DiskError::Io);
}

#[test]
fn a_failed_sync_is_reported_once_to_each_description_that_was_open() {
    holds("descriptions", DiskError::Io);
}

#[test]
fn threads_and_children_share_the_report_of_a_failed_sync() {
    holds("threads_and_processes", DiskError::Io);
}

#[test]
fn a_mapping_shares_the_report_of_a_failed_sync_with_its_descriptor() {
    holds("mappings", DiskError::Io);
}
