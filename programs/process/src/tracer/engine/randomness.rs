//! The random bytes of a node, determined by the plan's seed and the node.

use std::io::{self, PipeReader};

use chacha20::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

use super::device::Device;

/// The generator of a program's random bytes.
#[derive(Debug)]
pub(super) struct Randomness(ChaCha8Rng);

/// How many bytes wait in a pipe that replaces `/dev/urandom`.
const BLOCK_BYTES: usize = 256 << 10;

/// The maximum number of bytes for one syscall. The kernel may also return fewer than requested.
const MAX_BYTES_PER_CALL: u64 = 1 << 20;

impl Randomness {
    /// Creates the generator for one of the streams under a seed.
    pub(super) fn new(seed: u64, stream: u64) -> Self {
        let mut generator = ChaCha8Rng::seed_from_u64(seed);
        generator.set_stream(stream);
        Self(generator)
    }

    /// Returns up to `count` random bytes.
    pub(super) fn bytes(&mut self, count: u64) -> Vec<u8> {
        let mut bytes = vec![0; usize::try_from(count.min(MAX_BYTES_PER_CALL)).unwrap_or(0)];
        self.0.fill_bytes(&mut bytes);
        bytes
    }
}

/// The pipes that replace `/dev/urandom`.
#[derive(Debug, Default)]
pub(super) struct RandomDevices(Vec<RandomDevice>);

#[derive(Debug)]
struct RandomDevice {
    device: Device,
    unwritten: Vec<u8>,
    /// The generator of the bytes that follow.
    generator: Randomness,
}

impl RandomDevices {
    /// Adds a full pipe.
    pub(super) fn create(&mut self, randomness: &mut Randomness) -> io::Result<PipeReader> {
        let (device, reader) = Device::new(BLOCK_BYTES)?;
        let unwritten = randomness.bytes(BLOCK_BYTES as u64);
        // Further bytes are seeded from these, so it does not matter when they are needed.
        let seed = unwritten.last_chunk().copied().unwrap_or_default();
        self.0.push(RandomDevice {
            device,
            unwritten,
            generator: Randomness(ChaCha8Rng::from_seed(seed)),
        });
        self.refill();
        Ok(reader)
    }

    /// Replaces what the program has read, and drops the pipes that it has closed. Returns whether it may have woken up.
    pub(super) fn refill(&mut self) -> bool {
        let mut has_written = false;
        self.0.retain_mut(|each| {
            let has_room = each.device.has_room();
            if has_room == Some(true) {
                if each.unwritten.len() < BLOCK_BYTES {
                    each.unwritten
                        .extend(each.generator.bytes(BLOCK_BYTES as u64));
                }
                each.unwritten.drain(..each.device.write(&each.unwritten));
                has_written = true;
            }
            has_room.is_some()
        });
        has_written
    }
}
