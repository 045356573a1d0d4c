//! Follows the tutorials that check programs and servers.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::support::{have, namespaces, tutorials::follow};

#[test]
fn check_a_node() {
    if have("python3") {
        follow("first-check", 6);
    }
}

#[test]
fn build_a_store_with_vector_clocks() {
    if have("python3") {
        follow("vector-clock-store", 6);
    }
}

#[test]
fn read_a_failure() {
    if have("python3") {
        follow("failures", 2);
    }
}

#[test]
fn keep_a_regression_test() {
    if have("python3") {
        let xml = fs::read_to_string(follow("ci", 6).join("check.xml")).unwrap();
        assert!(
            xml.contains("<testcase name=\"kept cases\"") && !xml.contains("<failure"),
            "{xml}"
        );
    }
}

#[test]
fn check_a_real_server() {
    if namespaces::cluster().is_some() && have("python3") && have("etcd") {
        follow("shims", 3);
    }
}
