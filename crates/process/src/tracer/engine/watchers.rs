//! Lets time pass for threads that watch the clock in a loop instead of sleeping, and so would never be idle.
//!
//! Such a loop first advances the time by itself, in [steps](super::steps). If it outlasts all that a program spends on measuring
//! its speed, its reads block for milliseconds instead. The program is then idle, and an endless loop is cheap to simulate.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::node_clock::RunTimeNs;

use super::free_turns::{OUTPUT_CHECK, Turn};

/// How long a read blocks after the program had input. Each further one blocks twice as long, up to [`MAX_PAUSE`].
const FIRST_PAUSE: RunTimeNs = 1_000_000;

/// The thread may hold a lock meanwhile, such as that of an interpreter, so this also delays a request.
const MAX_PAUSE: RunTimeNs = 16_000_000;

/// A thread and its stack pointer, which are the same in each round of a loop.
pub(super) type Site = (i32, u64);

/// The loops on the clock in a program.
#[derive(Debug, Default)]
pub(super) struct Watchers {
    /// The sites that have ever been such a loop.
    known: BTreeSet<Site>,
    /// The threads that have not blocked by themselves since one of their reads was held.
    looping: BTreeMap<i32, Loop>,
}

#[derive(Debug)]
struct Loop {
    pause: RunTimeNs,
    /// Whether its current read has had its pause.
    has_paused: bool,
}

impl Watchers {
    /// Notes that a site is in such a loop.
    pub(super) fn add(&mut self, site: Site) {
        self.known.insert(site);
    }

    /// How long a read has to block, if at all. `is_frequent` says that its site has had many since the program was idle.
    pub(super) fn on_read(
        &mut self,
        site: Site,
        is_frequent: bool,
        take_turn: impl FnOnce() -> Turn,
    ) -> Option<RunTimeNs> {
        let (tid, _) = site;
        if !self.known.contains(&site) || !is_frequent && !self.looping.contains_key(&tid) {
            return None;
        }
        let own = self.looping.entry(tid).or_insert(Loop {
            pause: FIRST_PAUSE,
            has_paused: false,
        });
        if std::mem::take(&mut own.has_paused) {
            return None;
        }
        let pause = match take_turn() {
            Turn::Free => return None,
            Turn::OutputCheck => OUTPUT_CHECK,
            Turn::Slow => {
                let next = MAX_PAUSE.min(2 * own.pause);
                std::mem::replace(&mut own.pause, next)
            }
        };
        own.has_paused = true;
        Some(pause)
    }

    /// Whether a thread is in such a loop.
    pub(super) fn is_looping(&self, tid: i32) -> bool {
        self.looping.contains_key(&tid)
    }

    /// Notes that the program is idle. A thread that is not held has blocked by itself, and so may have left its loop.
    pub(super) fn on_idle(&mut self, has_input: bool, is_held: impl Fn(i32) -> bool) {
        self.looping.retain(|tid, own| {
            if has_input {
                own.pause = FIRST_PAUSE;
            }
            is_held(*tid)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loop_blocks_ever_longer_until_its_thread_leaves_it() {
        let site = (7, 0x1000);
        let mut watchers = Watchers::default();
        let slow = || Turn::Slow;
        assert_eq!(watchers.on_read(site, true, slow), None);
        watchers.add(site);
        assert_eq!(watchers.on_read(site, true, slow), Some(FIRST_PAUSE));
        watchers.on_idle(false, |_| true);
        assert_eq!(watchers.on_read(site, false, slow), None);
        assert_eq!(watchers.on_read((7, 0x2000), false, slow), None);
        assert_eq!(watchers.on_read(site, false, slow), Some(2 * FIRST_PAUSE));
        assert_eq!(watchers.on_read(site, false, slow), None);
        watchers.on_idle(false, |_| false);
        assert_eq!(watchers.on_read(site, false, slow), None);
        assert_eq!(watchers.on_read(site, true, slow), Some(FIRST_PAUSE));
    }
}
