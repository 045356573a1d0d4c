//! Makes `std::random_device` repeat. It uses the instructions `rdrand` and `rdseed` if `cpuid` lists them, and asks the
//! kernel otherwise. Most processors can trap `cpuid`, so that the tracer supplies its result.
//!
//! That costs a stop for each `cpuid`, and some time at each switch of threads. So a process pays only if its executable or
//! one of its libraries names the class.

use std::{
    arch::x86_64::__cpuid_count,
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    sync::{Mutex, PoisonError},
};

use memchr::memmem;
use nix::libc;

use crate::tracer::engine::processor::{Syscall, Trap};

const CLASS_NAME: &[u8] = b"random_device";

/// What follows the name in a symbol of libstdc++, and in a message that a stripped static executable still has.
const SUFFIXES: [&[u8]; 2] = [b"7_M_init", b"::random"];

/// The operation of `arch_prctl` that makes `cpuid` trap until the next `exec`.
const ARCH_SET_CPUID: u64 = 0x1012;

const CHUNK_BYTES: u64 = 1 << 20;

/// The device, inode and time of change of a file.
type FileVersion = (u64, u64, i64, i64);

/// Makes `cpuid` trap in a thread, and in those that it spawns.
fn trap() -> Trap {
    Trap {
        syscall: Syscall::new(libc::SYS_arch_prctl, [ARCH_SET_CPUID, 0]),
        leak: Some("std::random_device on this processor"),
    }
}

/// Returns `eax`, `ebx`, `ecx` and `edx` as `cpuid` does on the first core of a processor without a generator.
pub(super) fn without_rdrand(leaf: u32, subleaf: u32) -> [u32; 4] {
    const RDRAND: u32 = 1 << 30;
    const RDSEED: u32 = 1 << 18;
    const APIC_ID: u32 = 0xff << 24;
    let mut result = __cpuid_count(leaf, subleaf);
    match (leaf, subleaf) {
        (1, _) => {
            result.ebx &= !APIC_ID;
            result.ecx &= !RDRAND;
        }
        (7, 0) => result.ebx &= !RDSEED,
        // The id of the core.
        (0xb | 0x1f, _) => result.edx = 0,
        _ => {}
    }
    [result.eax, result.ebx, result.ecx, result.edx]
}

/// The trap for a process whose new executable names the class.
pub(crate) fn trap_at_exec(process: i32) -> Option<Trap> {
    is_used_by(&format!("/proc/{process}/exe"))
        .unwrap_or(false)
        .then(trap)
}

/// The trap for a thread that opens a library that names the class, other than the one that defines it.
pub(crate) fn trap_at_open(tid: i32, path: &[u8]) -> Option<Trap> {
    let path = String::from_utf8_lossy(path);
    let is_library =
        path.split('.').skip(1).any(|extension| extension == "so") && !path.contains("libstdc++");
    let start = if path.starts_with('/') { "root" } else { "cwd" };
    (is_library && is_used_by(&format!("/proc/{tid}/{start}/{path}")).unwrap_or(false)).then(trap)
}

/// Each file is read once.
fn is_used_by(path: &str) -> io::Result<bool> {
    static KNOWN: Mutex<BTreeMap<FileVersion, bool>> = Mutex::new(BTreeMap::new());
    let metadata = fs::metadata(path)?;
    let version = (
        metadata.dev(),
        metadata.ino(),
        metadata.ctime(),
        metadata.ctime_nsec(),
    );
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(uses) = known.get(&version) {
        return Ok(*uses);
    }
    let uses = metadata.is_file() && names_class(&File::open(path)?)?;
    known.insert(version, uses);
    Ok(uses)
}

fn names_class(file: &File) -> io::Result<bool> {
    let mut chunk = Vec::new();
    while file.take(CHUNK_BYTES).read_to_end(&mut chunk)? > 0 {
        let is_class = |at: usize| {
            SUFFIXES
                .iter()
                .any(|suffix| chunk[at + CLASS_NAME.len()..].starts_with(suffix))
        };
        if memmem::find_iter(&chunk, CLASS_NAME).any(is_class) {
            return Ok(true);
        }
        chunk.drain(..chunk.len().saturating_sub(2 * CLASS_NAME.len()));
    }
    Ok(false)
}
