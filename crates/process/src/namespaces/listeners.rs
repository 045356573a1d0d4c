//! Lists the TCP sockets of a node: those that accept connections, and those that send keepalive probes.

use std::{
    collections::BTreeSet,
    fs,
    net::{IpAddr, SocketAddr},
};

use sibcheck_base::sorting::Gather as _;

/// The state of a listening socket in `/proc/net/tcp`.
const LISTENING: &str = "0A";

/// How the column of its timer begins for a socket with keepalive.
const KEEPALIVE_TIMER: &str = "02:";

/// The TCP listeners in the network namespace of a process; `None` if that is ours, or the process is gone.
pub(crate) fn listeners(process: u32) -> Option<BTreeSet<SocketAddr>> {
    if fs::read_link(format!("/proc/{process}/ns/net")).ok()?
        == fs::read_link("/proc/self/ns/net").ok()?
    {
        return None;
    }
    Some(sockets(process, |row| match row {
        [_, local, _, LISTENING, ..] => address(local),
        _ => None,
    }))
}

/// The local and remote port of each connection in the network namespace of a process whose keepalive timer runs.
pub(crate) fn keepalive_ports(process: u32) -> BTreeSet<(u16, u16)> {
    sockets(process, |row| match row {
        [_, local, remote, _, _, timer, ..] if timer.starts_with(KEEPALIVE_TIMER) => {
            Some((address(local)?.port(), address(remote)?.port()))
        }
        _ => None,
    })
}

/// The local and remote port of the TCP socket with this inode, in the network namespace of a process.
#[allow(dead_code, reason = "some platforms lack the tracer")]
pub(crate) fn ports(process: u32, inode: u64) -> Option<[u16; 2]> {
    let mut ports = sockets(process, |row| match row {
        [_, local, remote, _, _, _, _, _, _, own, ..] if own.parse() == Ok(inode) => {
            Some([address(local)?.port(), address(remote)?.port()])
        }
        _ => None,
    });
    ports.pop_first()
}

/// Collects what `select` returns for the columns of each socket.
fn sockets<T: Ord>(process: u32, select: impl Fn(&[&str]) -> Option<T>) -> BTreeSet<T> {
    let tables =
        ["tcp", "tcp6"].map(|table| fs::read_to_string(format!("/proc/{process}/net/{table}")));
    let rows = tables.iter().flatten().flat_map(|table| table.lines());
    rows.filter_map(|row| select(&row.split_whitespace().collect::<Vec<_>>()))
        .gather()
}

/// Parses an address that is printed as hexadecimal words in the machine's byte order.
fn address(column: &str) -> Option<SocketAddr> {
    let (words, port) = column.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..words.len()).step_by(8) {
        bytes.extend(
            u32::from_str_radix(words.get(start..start + 8)?, 16)
                .ok()?
                .to_ne_bytes(),
        );
    }
    let address = match <[u8; 4]>::try_from(bytes) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some(SocketAddr::new(
        address.to_canonical(),
        u16::from_str_radix(port, 16).ok()?,
    ))
}
