# A map keeps the older value if two writes of a key arrive in reverse order.
# pip install pycrdt==0.8.17   (passes on 0.8.19)
from pycrdt import Doc, Map

author = Doc({"map": Map()})
updates: list[bytes] = []
subscription = author.observe(lambda event: updates.append(event.update))
author["map"]["key"] = "old"
author["map"]["key"] = "new"

reader = Doc({"map": Map()})
for update in reversed(updates):
    reader.apply_update(update)

entries = dict(reader["map"].items())
assert entries == {"key": "new"}, entries  # It is {"key": "old"}.
