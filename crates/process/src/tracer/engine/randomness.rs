//! The random bytes of a node, determined by the plan's seed and the node.

use chacha20::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

/// The generator of a program's random bytes.
#[derive(Debug)]
pub(super) struct Randomness(ChaCha8Rng);

/// The maximum number of bytes for one syscall. The kernel may also return fewer than requested.
const MAX_BYTES_PER_CALL: u64 = 1 << 20;

impl Randomness {
    /// Creates the generator for one of the streams under a seed.
    pub(super) fn new(seed: u64, stream: u64) -> Self {
        let mut generator = ChaCha8Rng::seed_from_u64(seed);
        generator.set_stream(stream);
        Self(generator)
    }

    /// Begins again with the first byte.
    pub(super) fn rewind(&mut self) {
        self.0.set_word_pos(0);
    }

    /// Returns up to `count` random bytes.
    pub(super) fn bytes(&mut self, count: u64) -> Vec<u8> {
        let mut bytes = vec![0; usize::try_from(count.min(MAX_BYTES_PER_CALL)).unwrap_or(0)];
        self.0.fill_bytes(&mut bytes);
        bytes
    }
}
