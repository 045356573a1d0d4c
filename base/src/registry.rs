//! Lets a background thread see the values that other threads own.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// A list of shared values. A value leaves it when its last owner drops it.
#[derive(Debug, Default)]
pub struct Registry<T>(Mutex<Vec<Weak<Mutex<T>>>>);

impl<T> Registry<T> {
    /// An empty list.
    pub const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// Adds a value, and returns its owner.
    pub fn add(&self, value: T) -> Arc<Mutex<T>> {
        let value = Arc::new(Mutex::new(value));
        let mut values = lock(&self.0);
        values.retain(|value| value.strong_count() > 0);
        values.push(Arc::downgrade(&value));
        value
    }

    /// The values that have an owner, the oldest first.
    pub fn all(&self) -> Vec<Arc<Mutex<T>>> {
        lock(&self.0).iter().filter_map(Weak::upgrade).collect()
    }
}

/// Locks a mutex, even if a thread has panicked with it.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
