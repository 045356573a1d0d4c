//! `sibcheck init --shim`: writes a shim for an HTTP store, and a dialect if it has siblings.

use std::path::Path;

use sibcheck_base::outside::{self, Outside};

use super::{Failure, flag, output};

const SHIM: &str = include_str!("../../examples/servers/http_template.py");
const REGISTER_SHIM: &str = include_str!("../../examples/servers/register_template.py");
const DIALECT: &str = include_str!("../../examples/servers/http_template.toml");
const MODULE: &str = include_str!("../../examples/servers/shim.py");

/// The dialect of the shim for registers.
const REGISTERS: &str = "lin-kv";

/// Writes the shim for registers if their dialect is `wanted`, or else that for siblings, to `path`, and next to it the files that it needs.
pub(super) fn write(path: &Path, wanted: Option<&str>, overwrites: bool) -> Result<(), Failure> {
    let dialect = path.with_extension("toml");
    let module = path.with_file_name("shim.py");
    if path.extension() != Some("py".as_ref())
        || path == module
        || dialect.ends_with(crate::profile::FILE_NAME)
    {
        return Err(Failure::usage(format!(
            "{}: a shim needs a name of its own that ends in .py, such as store_shim.py",
            outside::path(path)
        )));
    }
    let (mut files, dialect_name) =
        if let Some(name) = wanted.filter(|name| name.starts_with(REGISTERS)) {
            (vec![(path, REGISTER_SHIM)], name.into())
        } else {
            if let Some(name) = wanted {
                output::note(&format!(
                    "there is no template for the dialect {}, so this one is for siblings",
                    Outside(name)
                ));
            }
            (
                vec![(path, SHIM), (&dialect, DIALECT)],
                dialect.to_string_lossy(),
            )
        };
    if !std::fs::read(&module).is_ok_and(|text| text == MODULE.as_bytes()) {
        files.push((&module, MODULE));
    }
    if let Some((existing, _)) = files
        .iter()
        .find(|(file, _)| !overwrites && file.symlink_metadata().is_ok())
    {
        return Err(Failure::usage(format!(
            "{} exists; add --force to replace it",
            outside::path(existing)
        )));
    }
    for (file, text) in files {
        output::write_file(file, text)?;
        output::note(&format!("wrote {}", outside::path(file)));
    }
    let command = shell_words::join(["python3", &path.to_string_lossy()]);
    let flags = flag("bin", &command) + &flag("dialect", &dialect_name);
    output::note(&format!(
        "adapt the shim to your store, then run: sibcheck init --network namespaces{}",
        Outside(flags)
    ));
    Ok(())
}
