# A map keeps a key if its removal arrives before its write.
# pip install pycrdt==0.12.43   (passes on 0.12.44)
from pycrdt import Doc, Map

author = Doc({"map": Map()})
updates: list[bytes] = []
subscription = author.observe(lambda event: updates.append(event.update))
author["map"]["key"] = "old"
del author["map"]["key"]

reader = Doc({"map": Map()})
for update in reversed(updates):
    reader.apply_update(update)

entries = dict(reader["map"].items())
assert entries == {}, entries  # It is {"key": "old"}.
