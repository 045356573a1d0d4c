//! Big list-append histories in Elle's EDN, for measuring.

use std::io::{self, Write};

use crate::SplitMix64;

/// Maelstrom's defaults: keys in use at a time, each twice as likely as the next; their appends; micro-operations.
const ACTIVE_KEYS: usize = 10;
const WRITES_PER_KEY: u64 = 16;
const MAX_TXN_LENGTH: u64 = 4;

/// A micro-operation: its key, and the element that it appends, if any.
type ListMicroOp = (usize, Option<u64>);

/// Writes a strictly serializable history: each transaction takes effect when it completes. If it is `broken`, a last one
/// finds the first list empty.
///
/// # Errors
///
/// When the writer fails.
#[expect(clippy::cast_possible_truncation, reason = "the bounds are small")]
pub fn write_list_append(
    (transactions, clients): (u32, u32),
    (seed, broken): (u64, bool),
    out: &mut dyn Write,
) -> io::Result<()> {
    let mut random = SplitMix64::new(seed);
    let mut active: Vec<(usize, u64)> = (0..ACTIVE_KEYS).map(|key| (key, 0)).collect();
    let mut lists = vec![String::new(); ACTIVE_KEYS];
    let mut running: Vec<Option<Vec<ListMicroOp>>> = vec![None; clients as usize];
    let mut invoked = 0;
    let mut events = 0_u64;
    while events < 2 * u64::from(transactions) {
        let client = random.below(clients.into()) as usize;
        let (kind, steps) = match running[client].take() {
            Some(steps) => ("ok", steps),
            None if invoked == transactions => continue,
            None => {
                let steps = (0..=random.below(MAX_TXN_LENGTH)).map(|_| {
                    let slot = random.below(1 << ACTIVE_KEYS).trailing_ones() as usize;
                    let (key, writes) = &mut active[slot.min(ACTIVE_KEYS - 1)];
                    if random.below(2) == 0 {
                        return (*key, None);
                    }
                    if *writes == WRITES_PER_KEY {
                        (*key, *writes) = (lists.len(), 0);
                        lists.push(String::new());
                    }
                    *writes += 1;
                    (*key, Some(*writes))
                });
                invoked += 1;
                ("invoke", running[client].insert(steps.collect()).clone())
            }
        };
        let steps = steps.into_iter().map(|(key, element)| match element {
            Some(element) => {
                if kind == "ok" {
                    lists[key] = format!("{} {element}", lists[key]);
                }
                format!("[:append {key} {element}]")
            }
            None if kind == "ok" => format!("[:r {key} [{}]]", lists[key].trim_start()),
            None => format!("[:r {key} nil]"),
        });
        let value = steps.collect::<Vec<_>>().join(" ");
        let time = events * 1_000;
        writeln!(
            out,
            "{{:index {events}, :time {time}, :type :{kind}, :process {client}, :f :txn, :value [{value}]}}"
        )?;
        events += 1;
    }
    let stale_read_key = if broken {
        lists.iter().position(|list| !list.is_empty())
    } else {
        None
    };
    for (key, kind) in stale_read_key
        .into_iter()
        .flat_map(|key| [(key, "invoke"), (key, "ok")])
    {
        writeln!(
            out,
            "{{:time {}, :type :{kind}, :process 0, :f :txn, :value [[:r {key} nil]]}}",
            events * 1_000
        )?;
        events += 1;
    }
    Ok(())
}
