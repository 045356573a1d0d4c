# A map lacks a key if its second write, and a write of another key, arrive before its first write.
# pip install pycrdt==0.14.13   (passes on 0.13.1)
from pycrdt import Doc, Map

author = Doc({"map": Map()})
updates: list[bytes] = []
subscription = author.observe(lambda event: updates.append(event.update))
author["map"]["key"] = "old"
author["map"]["key"] = "new"
author["map"]["other"] = "x"

reader = Doc({"map": Map()})
reader.apply_update(updates[1])
reader.apply_update(updates[2])
reader.apply_update(updates[0])

entries = dict(reader["map"].items())
assert entries == {"key": "new", "other": "x"}, entries  # It is {"other": "x"}.
