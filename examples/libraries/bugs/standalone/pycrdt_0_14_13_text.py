# An insertion after "é" lands at the end of the author's text, and does not appear at the reader.
# Indices count UTF-8 bytes, which the docstrings of Text do not say, so index 1 is inside the character.
# pip install pycrdt==0.14.13
from pycrdt import Doc, Text

author = Doc({"text": Text()})
author["text"].insert(0, "éab")
author["text"].insert(1, "X")

reader = Doc({"text": Text()})
reader.apply_update(author.get_update())

written, received = str(author["text"]), str(reader["text"])
assert written == received, (written, received)  # They are "éabX" and "éab".
