//! The `sibcheck` program. See `sibcheck --help`.

use std::process::ExitCode;

#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: sibcheck_ptrace::ExitingAllocator = sibcheck_ptrace::ExitingAllocator {
    message: "error: out of memory; raise the memory limit, or see --help for the options that limit memory and threads\n",
    code: sibcheck::cli::Exit::Machine.code(),
};

fn main() -> ExitCode {
    sibcheck::cli::main().into()
}
