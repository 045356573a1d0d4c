# Two LWWMaps differ after they have exchanged a concurrent set and unset of one key.
# pip install crdts==0.0.4
from crdts import LWWMap, ScalarClock

alice = LWWMap()
bob = LWWMap(clock=ScalarClock(uuid=alice.clock.uuid))
write = alice.set("key", "a", 1)
removal = bob.unset("key", 2)
alice.update(removal)
bob.update(write)

assert alice.read() == bob.read(), (alice.read(), bob.read())  # They are {"key": None} and {"key": "a"}.
