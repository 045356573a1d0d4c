# A map keeps a key if its second write and its removal arrive before its first write.
# pip install pycrdt==0.13.1   (passes on 0.14.1)
from pycrdt import Doc, Map

author = Doc({"map": Map()})
updates: list[bytes] = []
subscription = author.observe(lambda event: updates.append(event.update))
author["map"]["key"] = "old"
author["map"]["key"] = "new"
del author["map"]["key"]

reader = Doc({"map": Map()})
reader.apply_update(updates[1])
reader.apply_update(updates[2])
reader.apply_update(updates[0])

entries = dict(reader["map"].items())
assert entries == {}, entries  # It is {"key": "new"}.
