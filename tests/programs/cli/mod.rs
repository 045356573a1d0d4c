//! Tests of the command line: its errors, its files, its formats, and the commands that it prints.

mod commands_after_a_fix;
mod detection_and_usage;
mod file_errors;
mod init;
mod pasted_commands;
mod profiles;
mod report_formats;
mod secrets;
mod shards;
mod terminal_escapes;
mod user_files;
